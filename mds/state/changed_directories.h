// Finds the directories below which two states of a tree may differ, without walking the tree.
//
// The first change of an inode after a snapshot saves a version (versions.h), and each snapshot has
// an index of its versions. Adding or removing a name also changes an inode: that of the directory.
// So these indexes lead to every difference.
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

  // The directories, by their live inode numbers. With each directory, the set includes all
  // ancestors that the directory had in the older state.
  std::set<InodeId> dirs;
  // True if the caller must assume that every directory may differ. Set if a changed file has no
  // Inode::parent, or if `dirs` reaches the size limit of a page.
  bool anywhere = false;
  Cursor next;
};

}  // namespace cairn::mds
