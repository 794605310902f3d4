// A stage is the private directory in which a new tree grows (new_tree.h). A checkpoint of the tree
// is a snapshot of the stage. All calls except token() require the stage's lock.
#pragma once

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

inline constexpr const char* kStagedTree = "tree";

struct Stage {
  Site& site;
  const Directory dir;  // its path is that of the destination

  // Removes the tree and its checkpoints.
  Task<Result<void>> clear() const;
  // Like clear(), but then makes an empty tree.
  Task<Result<Directory>> startTree() const;
  // Rolls the tree back to its last checkpoint. Requires: token() is not empty.
  Task<Result<Directory>> resumeTree() const;

  // Replaces the last checkpoint. Requires: all changes of the tree are durable.
  Task<Result<void>> checkpoint(std::string token) const;
  // The token of the last checkpoint. Empty if there is none, or if its tree is gone.
  Task<Result<std::string>> token() const;
};

// Lifts the flags of chattr(1). Returns the attributes from before the change.
Task<Result<client::Attr>> liftStaged(Site& site, InodeId ino);

}  // namespace cairn::tools::transfer
