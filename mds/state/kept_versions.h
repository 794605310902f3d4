// Saves old versions of records for snapshots (versions.h), and disposes of them when a snapshot is
// purged. Every change goes to the transaction. Lives for one command; one thread.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

class KeptVersions {
 public:
  // `state` must outlive this object.
  explicit KeptVersions(State& state) : state_(state) {}

  // Each of these methods saves the stored record as a version. `last` is the newest snapshot that
  // sees the record.
  void keepInode(InodeId ino, uint64_t last);
  void keepDentry(InodeId dir, std::string_view name, uint64_t last);
  void keepXattr(InodeId ino, std::string_view name, uint64_t last);
  // Saves `record` as a version. Requires: `record` has no spare.
  void keepChunk(InodeId ino, uint32_t index, const ChunkRecord& record, uint64_t last);

  struct Purged {
    std::vector<ChunkRecord> freed;  // chunks that no snapshot sees any more
    bool all = false;                // true if the snapshot has no versions left
  };
  // Handles up to `budget` versions of snapshot `number`. Each version passes to the next older
  // snapshot that sees it. If there is no such snapshot, the version is deleted.
  Result<Purged> purge(uint64_t number, size_t budget);

  // Writes the lists by which purge() finds the versions. Call it once, after the command has
  // succeeded.
  void finish();

 private:
  void keep(std::string_view key, uint64_t last, std::string value);
  void keepStored(std::string_view key, uint64_t last);
  Result<void> giveUp(const std::string& version, uint64_t number, Purged& purged);

  State& state_;
  std::map<uint64_t, std::vector<std::string>> kept_;  // keys of versions, by their snapshot
};

}  // namespace cairn::mds
