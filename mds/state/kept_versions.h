// Saves old versions of records for snapshots (versions.h), and disposes of the versions when a
// removed snapshot is purged. All changes are written to the state's transaction (State::txn). Use
// a new KeptVersions for each command. One thread.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

class KeptVersions {
 public:
  // `state` must outlive this object.
  explicit KeptVersions(State& state) : state_(state) {}

  // keepInode(), keepDentry() and keepXattr() read a record's current value from the transaction,
  // and save that value as a version. A snapshot *sees* a record if the record is part of the
  // snapshot. `last` is the number of the newest snapshot that sees the record. The version is
  // *kept for* that snapshot.
  void keepInode(InodeId ino, uint64_t last);
  void keepDentry(InodeId dir, std::string_view name, uint64_t last);
  void keepXattr(InodeId ino, std::string_view name, uint64_t last);
  // Saves `record` as a version that is kept for snapshot `last`. Requires: `record` has no spare.
  void keepChunk(InodeId ino, uint32_t index, const ChunkRecord& record, uint64_t last);
  // Saves `value` as the version of `key` for snapshot `last`. That version may exist already.
  Result<void> keepOrReplace(std::string_view key, uint64_t last, std::string value);

  struct Purged {
    std::vector<ChunkRecord> freed;  // chunks that no snapshot sees any more
    bool all = false;                // true if the snapshot has no versions left
  };
  // Processes up to `budget` of the versions that are kept for snapshot `number`. If older
  // snapshots also see a version, the version is then kept for the newest of those snapshots.
  // Otherwise the version is deleted.
  Result<Purged> purge(uint64_t number, size_t budget);

  // Writes one list per snapshot: the versions that this command has saved for that snapshot.
  // purge() reads these lists. Call once, after the command has succeeded.
  void finish();

 private:
  void keep(std::string_view key, uint64_t last, std::string value);
  void keepStored(std::string_view key, uint64_t last);
  Result<void> giveUp(const std::string& version, uint64_t number, Purged& purged);

  State& state_;
  std::map<uint64_t, std::vector<std::string>> kept_;  // keys of versions, by their snapshot
};

}  // namespace cairn::mds
