// Checks the files of an audit trail: the checksums, the hash chain, the search filters and the
// seals. A *seal* is a signature over the hash chain up to one record (seal.h). If copies of seals
// are kept elsewhere, such as at the OSDs, call expect() for each copy. The verifier then also
// checks that the trail contains these seals. One thread.
#pragma once

#include <deque>
#include <map>

#include "common/audit/block.h"
#include "common/audit/seal.h"

namespace cairn::audit {

struct Verdict {
  std::vector<std::string> problems;  // empty: the trail is intact
  uint64_t first = 0, last = 0, records = 0, seals = 0;
  uint64_t unsealed = 0;  // records not covered by the newest seal
  int64_t oldestUs = 0, newestUs = 0;
  std::optional<Seal> newestSeal;
  // Describes the newest expected seal (Verifier::expect()) that could not be checked; empty if
  // there is none. The check needs the last record that the seal covers (Seal::number). That record
  // may have expired, or may lie before the `from` of Verifier's constructor. See also
  // Verifier::acceptRestore().
  std::string expiredSeal;
};

class Verifier {
 public:
  // Records before `from` are not checked and may be missing.
  explicit Verifier(uint64_t from = 1) : from_(from), next_(from) {}

  // Declares that the trail must contain the seal with this Seal::number and this Seal::name().
  // `holder` says, for use in messages, where a copy of the seal is kept. Call expect() before the
  // first addFile(). `timeUs` is Seal::timeUs, if it is known.
  void expect(const std::string& holder, uint64_t number, const std::string& name,
              int64_t timeUs = INT64_MAX);
  // Declares that the administrator restored the metadata at `timeUs`. The call takes effect only
  // if record number `from` (see the constructor) reports a restore. An expected seal may then be
  // missing if the seal is older than both the restore record and `timeUs`. Without this call, the
  // missing seal counts as a problem, because an intruder on the MDS could forge the restore
  // record.
  void acceptRestore(int64_t timeUs) { acceptedUs_ = timeUs; }
  // `first` is the number of the file's first record. Add the files in ascending order of `first`.
  void addFile(uint64_t first, std::string_view bytes);
  Verdict finish();

 private:
  Result<void> addBlock(const Block& block, const ReadAt& read);
  void addSeal(const Record& record);
  // Forgets the earlier records. Called after a gap or damage, because the next record cannot be
  // checked against them.
  void interrupt();

  const uint64_t from_;
  uint64_t next_;
  // For each recently checked record, oldest first: the latest hash of the chain after that record.
  std::deque<Digest> heads_;
  std::optional<Seal> previous_;
  // The first and last number of each range of missing records.
  std::vector<std::pair<uint64_t, uint64_t>> gaps_;
  struct Expected {
    std::string holders;
    int64_t timeUs = INT64_MIN;
  };
  // The expected seals that were not found yet, by number and name.
  std::map<std::pair<uint64_t, std::string>, Expected> expected_;
  int64_t restoredUs_ = INT64_MIN;  // the time of record `from_`, if it is a restore
  int64_t acceptedUs_ = INT64_MIN;
  Verdict verdict_;
};

}  // namespace cairn::audit
