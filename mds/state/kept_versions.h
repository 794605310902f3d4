// The versions of records that one command keeps for snapshots (versions.h), and their end when a
// snapshot is purged. Every change goes to the transaction. Lives for one command; one thread.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

class KeptVersions {
 public:
  // `state` outlives it.
  explicit KeptVersions(State& state) : state_(state) {}

  // Each keeps the record as it is stored. `last` is the newest snapshot that sees it.
  void keepInode(InodeId ino, uint64_t last);
  void keepDentry(InodeId dir, std::string_view name, uint64_t last);
  void keepXattr(InodeId ino, std::string_view name, uint64_t last);
  // Keeps `record`, which has no spare.
  void keepChunk(InodeId ino, uint32_t index, const ChunkRecord& record, uint64_t last);

  struct Purged {
    std::vector<ChunkRecord> freed;  // no snapshot sees them
    bool all = false;                // the snapshot has no versions left
  };
  // Up to `budget` of its versions go to the next older snapshot that sees them, or are
  // deleted.
  Result<Purged> purge(uint64_t number, size_t budget);

  // Writes the lists by which purge() finds the versions. Once, when the command has succeeded.
  void finish();

 private:
  void keep(std::string_view key, uint64_t last, std::string value);
  void keepStored(std::string_view key, uint64_t last);
  Result<void> giveUp(const std::string& version, uint64_t number, Purged& purged);

  State& state_;
  std::map<uint64_t, std::vector<std::string>> kept_;  // keys of versions, by their snapshot
};

}  // namespace cairn::mds
