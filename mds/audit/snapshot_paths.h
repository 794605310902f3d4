// Finds the path that an inode had when a snapshot was taken. This code is part of the state
// machine, so it never scans the database, and reads only a bounded number of records. One thread.
//
// An inode has one number in the live filesystem, its *live number*, and another in each snapshot
// (common/base/snapshot_inodes.h). All functions except snapshotOf() use live numbers.
#pragma once

#include <set>

#include "mds/audit/name_index.h"

namespace cairn::mds {

struct Snapshot;

class SnapshotPaths {
 public:
  static constexpr size_t kMostAbove = 256;
  // Two paths of one inode. Each starts with the current path of a *base*, which is one of the
  // inode's ancestors in the snapshot. The names below the base come from the snapshot.
  // Example: a snapshot of /p holds a/f, and /p/a was later moved to /q/a. If no directory is
  // watched, `then` is "/p/a/f" and `now` is "/q/a/f".
  struct Paths {
    // The base is the topmost ancestor that is watched (trail.h) and not removed. If there is no
    // such ancestor, the base is Snapshot::home().
    std::string then;
    std::string now;  // the base is the nearest ancestor that is not removed
  };

  // `state` and `names` must outlive this object.
  SnapshotPaths(State& state, NameIndex& names) : state_(state), names_(names) {}

  // The snapshot that the inode number `ino` belongs to. Null if `ino` is a live number, or if the
  // snapshot is removed.
  [[nodiscard]] const Snapshot* snapshotOf(InodeId ino) const;
  // The ancestors of `ino` in the snapshot, from its parent up to Snapshot::home(). Exceptions:
  //   - If the inode records no parent, as with hard links, returns only home().
  //   - If there are more than kMostAbove ancestors, returns the nearest kMostAbove, then home().
  Result<std::vector<InodeId>> above(const Snapshot& snapshot, InodeId ino);
  // A name that has changed since the snapshot appears as "#INODE", for example "/p/a/#123". Like
  // NameIndex::pathOf(), this function must not be called while a command is partly executed.
  Result<Paths> pathsOf(const Snapshot& snapshot, InodeId ino, const std::set<InodeId>& watches);

 private:
  Result<std::string> nameIn(const Snapshot& snapshot, InodeId directory, InodeId ino);

  State& state_;
  NameIndex& names_;
};

}  // namespace cairn::mds
