// Finds the paths of inodes. An inode knows its parent but not its own name, so the parent has to
// be listed. A PathFinder remembers the subdirectories that it has seen: the paths of 5,000
// siblings cost one listing. Do not keep a PathFinder while the namespace can change.
#pragma once

#include <map>
#include <string>

#include "mds/state/state_machine.h"

namespace cairn::mds {

class PathFinder {
 public:
  explicit PathFinder(StateMachine& state) : state_(state) {}

  // The path from the root of the filesystem; empty if the inode is gone or its parent has no entry
  // for it.
  Result<std::string> of(InodeId ino);
  // Like of(), for a reply. Replaces the start of a very long path by "...".
  Result<std::string> shown(InodeId ino);

 private:
  Result<std::string> nameOf(const Inode& inode);

  StateMachine& state_;
  std::map<InodeId, std::string> names_;
  std::map<InodeId, uint64_t> cookies_;  // by parent: where the search for a subdirectory continues
};

}  // namespace cairn::mds
