// Finds where an inode was when a snapshot was taken. Part of the state machine, so it reads
// only single records, and a bounded number of them. One thread.
#pragma once

#include <set>

#include "mds/audit/name_index.h"

namespace cairn::mds {

struct Snapshot;

class SnapshotPaths {
 public:
  static constexpr size_t kMostAbove = 256;
  struct Paths {
    std::string then;  // follows the snapshot up to the topmost watched directory, or to home()
    std::string now;   // follows the snapshot up to the nearest directory that still has a name
  };

  // `state` and `names` must outlive this object.
  SnapshotPaths(State& state, NameIndex& names) : state_(state), names_(names) {}

  // The snapshot that the view of `ino` selects. Null if `ino` is live, or the snapshot is removed.
  [[nodiscard]] const Snapshot* snapshotOf(InodeId ino) const;
  // The directories above `ino` in the snapshot, from its parent up to Snapshot::home(). If the
  // parent is not recorded, as with hard links, the result is only home(). All numbers are live.
  // If there are more than kMostAbove, the result is the nearest kMostAbove followed by home().
  Result<std::vector<InodeId>> above(const Snapshot& snapshot, InodeId ino);
  // Each path is the present path of a directory above the live number `ino`, followed by names in
  // the snapshot. A name that has changed since is "#INODE". NameIndex::pathOf() says when to call
  // this function.
  Result<Paths> pathsOf(const Snapshot& snapshot, InodeId ino, const std::set<InodeId>& watches);

 private:
  Result<std::string> nameIn(const Snapshot& snapshot, InodeId directory, InodeId ino);

  State& state_;
  NameIndex& names_;
};

}  // namespace cairn::mds
