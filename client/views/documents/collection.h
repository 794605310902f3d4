// One directory of JSON documents. Commits changes to the documents, and keeps the catalog
// (catalog.h) up to date. Each version of a document is a new file, and a committed file is never
// written again. So a reader keeps seeing the version that it has opened.
//
// One reactor thread. Call close() before the object is destroyed.
#pragma once

#include "client/views/documents/catalog.h"
#include "client/views/documents/document_file.h"
#include "client/views/documents/stage.h"

namespace cairn::client::views::documents {

inline constexpr size_t kMaxChangesAtOnce = 10'000;

// A change saves a new version of one file, or removes the file. The file is either a document or a
// *rules* file: the collection's schema or its settings.
struct Change {
  std::string name;
  std::optional<std::string_view> text = {};  // null: a removal
  Metadata metadata = {};
  // Set this hook if `metadata` comes from a stored document. commit() calls the hook under the
  // catalog's lock (kv::Store), to bring `metadata` up to date. `current` is the file that `name`
  // refers to at that moment, or 0 if there is none.
  std::function<Task<Result<void>>(InodeId current, Metadata&)> refresh = {};
  std::optional<InodeId> expected = {};  // if set, `name` must have this inode; 0: must be absent
  // True if `text` comes from a stored document that is being renamed. The text is then accepted
  // even if it violates the rules.
  bool renamed = false;
  std::string label = {};  // prefix for error messages, such as "line 3: "
  // An empty unnamed file into which commit() writes `text`. If the caller gives no file, commit()
  // creates one. commit() checks the texts of all changes before it writes any file. If that check
  // fails, the caller still owns `file.handle`. Otherwise commit() releases the handle, even if a
  // later step fails.
  Filesystem::Opened file = {};

  // Set by commit().
  bool incomplete = false;  // true if the text is invalid, but appending could make it valid
  std::optional<uint64_t> examinedUnder = {};  // the id of the Rules that gave `findings`
  Findings findings = {};
};

class Collection {
 public:
  Collection(Env& env, Filesystem& fs, InodeId directory, InodeId state, Maker owner);

  Env& env;
  Filesystem& fs;
  const InodeId directory;

  // Makes all changes or none. Requires: no two changes have the same name. Errors: kInvalid, with
  // the reason in the message; kExists or kStale if Change::expected is not met; kNotFound for the
  // removal of an absent document.
  Task<Result<void>> commit(std::span<Change> changes, Caller caller);
  // Stores nothing. Fails with kInvalid if commit() would refuse the text for a new file.
  Task<Result<void>> check(Change change);
  // Commits one removal. Works even if the pool is full.
  Task<Result<void>> remove(std::string name, Caller caller);
  // Applies a JSON merge patch to the document's current version. The catalog's lock (kv::Store) is
  // held from the read to the commit, so no other writer can intervene. `ifNew` is the metadata to
  // use if the document does not exist.
  Task<Result<void>> merge(std::string name, const Json& patch, Metadata ifNew, Credentials user);

  // A function that reads or changes the catalog within one transaction.
  using Step = std::function<Task<Result<void>>(Catalog&)>;
  // When settle() completes, every earlier commit is fully visible in the directory. settle() also
  // removes expired documents. If a *survey* is unfinished, settle() resumes it in the background.
  // A survey is the pass that applies new rules to the stored documents.
  // If `reading` is given, settle() calls that function with the catalog, perhaps several times.
  // The last call sees the catalog in the state that the returned Totals describe.
  Task<Result<Totals>> settle(Step reading = {});
  template <class T>
  Task<Result<T>> query(std::function<Task<Result<T>>(Catalog&)> step) {
    T result{};
    const Step assign = [&](Catalog& c) { return kv::Store::assign(step(c), result); };
    CO_TRY(co_await store_.read([&](kv::Transaction& t) { return runStep(t, assign); }));
    co_return result;
  }

  // The schema and settings as of this object's last access to the catalog.
  [[nodiscard]] const Rules& rules() const { return *rules_; }
  // The text of .status.json.
  Task<Result<std::string>> status();
  // Runs `work`, which processes `bytes` bytes of JSON. A large job runs on the thread pool.
  Task<void> compute(size_t bytes, std::function<void()> work);

  kv::Store& store() { return store_; }
  [[nodiscard]] const Stage& stage() const { return stage_; }
  Task<void> close();

 private:
  using RulesPtr = std::shared_ptr<const Rules>;

  Task<Result<void>> runStep(kv::Transaction& t, const Step& step);
  Task<Result<void>> write(Step step);
  Task<Result<void>> examine(std::span<Change> changes, RulesPtr rules);
  Task<Result<void>> writeFile(Change& change, Caller caller);
  Task<Result<void>> enter(Catalog& catalog, std::span<Change> changes, Caller caller);
  Task<Result<void>> checkExpected(const Change& change);
  Task<Result<void>> updateMetadata(Change& change, Caller caller);
  Task<Result<void>> enterRules(Catalog& catalog, const Change& change, Caller caller);
  Task<Result<void>> enterDocument(Catalog& catalog, Change& change);
  Task<Result<void>> enterRemoval(Catalog& catalog, std::string name, const char* operation);
  Task<Result<bool>> mayMisfit(const Change& change);
  Task<Result<void>> listMisfit(Catalog& catalog, const Change& change);
  Task<Result<void>> enterMerged(Catalog& catalog, const Json& patch, Change& change,
                                 const Credentials& user);

  // upkeep.cc
  struct SurveyPage;
  Task<Result<Totals>> totals(Step reading = {});
  // The current time on the MDS's clock or on this machine's clock, whichever is earlier.
  [[nodiscard]] uint64_t expiryClockMs() const;
  [[nodiscard]] bool expiryDue(const Totals& totals) const;
  // Removes one page of expired documents. If the log has no room, removes them without the log,
  // and still returns the log's error. With `inBackground`, it then removes all other pages too.
  Task<Result<void>> expire(bool inBackground);
  Task<Result<void>> enterExpired(Catalog& catalog);
  Task<Result<void>> expireUnlogged(Catalog& catalog, std::string& position);
  Task<Result<void>> enterNoted(Catalog& catalog);
  Task<Result<bool>> surveyOnePage();
  Task<Result<SurveyPage>> nextPage(Catalog& catalog);
  Task<Result<void>> examineStored(Change& change, RulesPtr rules);
  Task<Result<void>> enterPage(Catalog& catalog, const SurveyPage& page, bool& entered);
  Task<Result<void>> workOffBacklog();
  Task<void> upkeep();

  Stage stage_;
  kv::Store store_;
  RulesPtr rules_ = std::make_shared<Rules>();
  // Makes large compute() jobs run one at a time, to bound memory: a parsed document takes up to 5
  // times the size of its text.
  AsyncMutex computing_;
  Event closing_;
  TaskScope upkeep_;
  std::string upkeepError_;
};

}  // namespace cairn::client::views::documents
