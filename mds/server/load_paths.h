// Finds the paths for `cairn top` and alerts. An inode does not know its name, so its parent has
// to be listed. Unlike PathFinder, this class limits the work of one call, and continues in the
// next call. The namespace may change between calls. One reactor thread.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "mds/state/state_machine.h"

namespace cairn::mds {

// Returns Inode::parent. For a file in a snapshot, returns the parent as that snapshot shows it.
// `snapshots` is the result of StateMachine::snapshots().
InodeId shownParent(StateMachine& state, const std::vector<Snapshot>& snapshots,
                    const Inode& inode);

class LoadPaths {
 public:
  // "#INODE" stands for a name that has not been found. A path starts with such a name if the
  // directory above it is not known, or if the path is very long.
  std::vector<std::string> of(StateMachine& state, const std::vector<InodeId>& inodes);

 private:
  // Lists `dir` until all `wanted` inodes have names, or `budget` is 0. Subtracts the number of
  // listed entries from `budget`.
  void search(StateMachine& state, InodeId dir, std::set<InodeId> wanted, size_t& budget);

  std::map<InodeId, std::string> names_;
  std::map<InodeId, uint64_t> cookies_;  // by directory: where an unfinished search continues
};

}  // namespace cairn::mds
