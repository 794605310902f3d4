// Reads and changes the catalog of a *collection* (a directory of JSON documents) within one
// transaction. The catalog has a record for each document, the index entries, and a list of the
// documents by the time of their last save. A collection's *rules* are its schema and its settings.
// FORMAT.md lists the catalog's keys. One reactor thread.
#pragma once

#include "client/views/documents/rules.h"
#include "client/views/kv/transaction.h"

namespace cairn::client::views::documents {

struct Record {
  // The sequence number of the document's latest line in .changes.jsonl, the collection's feed of
  // changes. 0: the catalog has no record of the document.
  uint64_t sequence = 0;
  // `lineBytes` is the document's size as a line of .all.jsonl, the file that shows all documents.
  uint64_t savedMs = 0, fileBytes = 0, lineBytes = 0;
  // True if the document violates the schema, has too many indexed values, or is not valid JSON.
  bool misfit = false;
  Strings terms = {};  // the document's index entries, each as "FIELD/VALUE"
  bool operator==(const Record&) const = default;
};
using Records = std::vector<std::pair<std::string, Record>>;  // by name

// The progress of a *survey*: the pass that checks and indexes all documents again after a change
// of the schema or of the indexed fields.
struct Survey {
  bool running = false;
  // If true, the survey reports every misfit (see Record::misfit) in .rejected.jsonl. If false, it
  // reports only the documents that have newly become misfits.
  bool listsMisfits = false;
  uint64_t checked = 0;
  std::string after = {};  // the name of the last checked document
  bool operator==(const Survey&) const = default;
};

struct Totals {
  uint64_t rulesId = 0, documents = 0, lineBytes = 0, misfits = 0;
  uint64_t oldestMs = 0;  // no document's Record::savedMs is below this
  Survey survey;
  Strings completeFields;  // the fields whose index covers every document
};

class Catalog {
 public:
  static Task<Result<Catalog>> of(kv::Transaction& transaction);

  kv::Transaction& transaction;
  Totals totals;
  // Writes `totals` to the transaction. A function that changes the catalog (a Collection::Step)
  // must call this after its last change.
  void saveTotals();

  Task<Result<Record>> find(std::string name);
  // Returns up to `limit` documents whose names sort after `after`. The page ends early once the
  // documents' files add up to 8 MiB.
  Task<Result<Records>> page(std::string after, size_t limit = 256);
  // Replaces the record of document `name` with `after`. `before` must be its current record. If
  // `after` is a default-constructed Record, the record is removed.
  void replace(const std::string& name, const Record& before, const Record& after);

  // Returns the names of up to `limit` documents that were last saved at or before `timeMs`. Also
  // sets `totals.oldestMs` to the lowest Record::savedMs of all documents.
  Task<Result<std::vector<std::string>>> savedUntil(uint64_t timeMs, size_t limit);
  // Like savedUntil(), but begins at `position` and advances it. An empty `position` is the start.
  // Does not change `totals`.
  Task<Result<std::vector<std::string>>> nextSavedUntil(uint64_t timeMs, size_t limit,
                                                        std::string& position);

  // The index is a tree of the paths ".by/FIELD/VALUE/NAME" and ".misfits/NAME". Returns the
  // Record::sequence of the document at such a path, or 0 if the index has no such path.
  Task<Result<uint64_t>> sequenceAt(std::string path);
  // Lists the index directory `path`, starting after the name `after`. Only an empty result means
  // the end of the directory. `limit` counts the index entries read, not the names returned. So the
  // result may have fewer than `limit` names even if more names follow. For example, in ".by/color"
  // the entries "red/a.json" and "red/b.json" count as two, but give the single name "red".
  Task<Result<std::vector<std::string>>> children(std::string path, std::string after,
                                                  size_t limit);

  Task<Result<Rules>> loadRules();
  // Stores `text` as the content of `name`, which is the schema file or the settings file. Starts a
  // survey if the change requires one.
  void changeRules(const std::string& name, std::string_view text, const Rules& rules);

 private:
  explicit Catalog(kv::Transaction& t) : transaction(t) {}
};

}  // namespace cairn::client::views::documents
