// Finds the directories below which two states of a tree may differ, without walking the tree.
//
// The first change of an inode after a snapshot saves a version (versions.h), and each snapshot has
// an index of its versions. A new or removed name changes the inode of its directory. So these
// indexes lead to every difference.
#pragma once

#include <set>

#include "common/base/ids.h"

namespace cairn::mds {

// One page of the result. It may include directories without a change, or outside the tree.
struct ChangedDirectories {
  struct Cursor {
    uint64_t snapshot = 0;  // a snapshot number; 0 before the first page and after the last
    LogIndex after;
  };

  std::set<InodeId> dirs;  // live inode numbers; includes all ancestors in the older state
  bool anywhere = false;   // a changed file has no Inode::parent, so it may be in any directory
  Cursor next;
};

}  // namespace cairn::mds
