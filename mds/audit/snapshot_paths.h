// Finds where an inode was when a snapshot was taken. Part of the state machine: every answer
// depends only on the database, not on what is cached. One thread.
#pragma once

#include <map>

#include "mds/audit/name_index.h"

namespace cairn::mds {

struct Snapshot;

class SnapshotPaths {
 public:
  // `state` and `names` must outlive this object.
  SnapshotPaths(State& state, NameIndex& names) : state_(state), names_(names) {}

  // The snapshot that the view of `ino` selects. Null if `ino` is live, or the snapshot is removed.
  [[nodiscard]] const Snapshot* snapshotOf(InodeId ino) const;
  // The directories above `ino` in the snapshot, from its parent up to Snapshot::home(). If the
  // parent is not recorded, as with hard links, the result is only home(). All numbers are live.
  Result<std::vector<InodeId>> above(const Snapshot& snapshot, InodeId ino);
  // The present path of Snapshot::home(), followed by the path of the live number `ino` in the
  // snapshot. A name that is not found is "#INODE". NameIndex::pathOf() says when to call it.
  Result<std::string> pathOf(const Snapshot& snapshot, InodeId ino);

 private:
  Result<std::string> nameIn(const Snapshot& snapshot, InodeId directory, InodeId ino);

  State& state_;
  NameIndex& names_;
  // A cache of directories, by snapshot number and inode. Snapshots do not change.
  std::map<std::pair<uint64_t, InodeId>, std::unordered_map<InodeId, std::string>> listings_;
  size_t listed_ = 0;
};

}  // namespace cairn::mds
