// Saves old versions of records for snapshots (versions.h), and disposes of them when a snapshot is
// purged. All changes are written to the state's transaction (State::txn). Use a new KeptVersions
// for each command. One thread.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

class KeptVersions {
 public:
  // `state` must outlive this object.
  explicit KeptVersions(State& state) : state_(state) {}

  // Each of these methods reads the record's current value from the transaction, and saves that
  // value as a version. A snapshot *sees* the records that are part of it. `last` is the number of
  // the newest snapshot that sees this record; the version is kept for that snapshot.
  void keepInode(InodeId ino, uint64_t last);
  void keepDentry(InodeId dir, std::string_view name, uint64_t last);
  void keepXattr(InodeId ino, std::string_view name, uint64_t last);
  // Saves `record` as a version. Requires: `record` has no spare.
  void keepChunk(InodeId ino, uint32_t index, const ChunkRecord& record, uint64_t last);

  struct Purged {
    std::vector<ChunkRecord> freed;  // chunks that no snapshot sees any more
    bool all = false;                // true if the snapshot has no versions left
  };
  // Processes up to `budget` of the versions that are kept for snapshot `number`. A version that
  // older snapshots also see is reassigned to the newest of those snapshots. Any other version is
  // deleted.
  Result<Purged> purge(uint64_t number, size_t budget);

  // Writes, for each snapshot, the list of the versions that this command has saved for it. purge()
  // reads these lists. Call once, after the command has succeeded.
  void finish();

 private:
  void keep(std::string_view key, uint64_t last, std::string value);
  void keepStored(std::string_view key, uint64_t last);
  Result<void> giveUp(const std::string& version, uint64_t number, Purged& purged);

  State& state_;
  std::map<uint64_t, std::vector<std::string>> kept_;  // keys of versions, by their snapshot
};

}  // namespace cairn::mds
