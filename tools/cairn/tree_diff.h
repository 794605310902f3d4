// Compares two states of a directory tree by asking the MDS. It reads no file data, and lists only
// the directories that lead to a change. Inode numbers are never reused, so they identify a file
// across renames.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

struct TreeChange {
  enum class Kind { kRemoved, kAdded, kRenamed, kModified };
  Kind kind;
  uint32_t mode;
  std::string path;       // relative to the tree; for kRemoved in the first state, else the second
  std::string from = {};  // kRenamed: the path in the first state
  std::vector<std::string> fields = {};  // kModified: the parts that differ, as cairn(1) names them
};

// `before` is a directory in a snapshot. `after` is the same directory in another snapshot, or the
// live directory. If `only` is not empty, only the entry with that name is compared. The result is
// sorted by path. Errors: kStale if a snapshot is removed during the call.
Task<Result<std::vector<TreeChange>>> compareTrees(MdsConnection& mds, InodeId before,
                                                   InodeId after, std::string only);

}  // namespace cairn::tools
