// Compares two states of a directory tree, for example two snapshots, without walking the tree. The
// result lists each directory whose subtree may have changed.
//
// When an inode first changes after a snapshot, the MDS saves the old record as a *version*
// (versions.h). Each snapshot has an index of its versions. Adding or removing a name changes the
// directory's inode, so that inode is saved too. The indexes are therefore enough to find every
// difference.
#pragma once

#include <set>

#include "common/base/ids.h"

namespace cairn::mds {

// One page of the result. The page may also include unchanged directories, and directories that are
// outside the tree.
struct ChangedDirectories {
  struct Cursor {
    uint64_t snapshot = 0;  // a snapshot number; 0 before the first page and after the last
    LogIndex after;
  };

  // The directories, by their live inode numbers. With each directory, the set includes all
  // ancestors that the directory had in the older state.
  std::set<InodeId> dirs;
  // True if the caller must assume that every directory may differ. Set if a name of a changed
  // file cannot be found, or if `dirs` reaches the size limit of a page.
  bool anywhere = false;
  Cursor next;
};

}  // namespace cairn::mds
