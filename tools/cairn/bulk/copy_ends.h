// The two ends of a `cairn cp`: finds SOURCE and TARGET, and refuses what cannot or must not work.
#pragma once

#include "tools/cairn/bulk/node.h"

namespace cairn::tools::bulk {

struct CopyEnds {
  std::string source, target;    // without final slashes; `source` is no symbolic link
  std::unique_ptr<Node> top;     // the source
  std::unique_ptr<Node> parent;  // the directory that holds the target
  std::string name;              // of the target in `parent`
};
Result<CopyEnds> findEnds(std::string source, std::string target);

bool isOnCairn(const Node& node);
// False on a mount with the option noviews.
bool isView(const Node& directory);
// Also true if two mounts of one cluster show the same inode.
bool isSameInode(const Node& a, const Node& b);
// True if `directory` is a mount that shows a part of `tree` for a second time.
bool isMountedFrom(const Node& directory, const Node& tree);
// Fails for a directory of Cairn in which a new name is not an ordinary entry.
Result<void> checkTakesCopies(const Node& directory, const std::string& path);

}  // namespace cairn::tools::bulk
