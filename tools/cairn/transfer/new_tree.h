// Makes a directory tree that appears whole or not at all. The tree is built in a private directory
// beside the destination, and then renamed. If the command is killed, the private directory stays.
// The next command with the same destination removes the private directory.
#pragma once

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

// The place of a directory that may not exist yet.
struct Destination {
  std::string path;  // for messages
  InodeId parent;
  std::string name;
};

// Writes the contents of the new tree into an empty directory.
using FillTree = std::function<Task<Result<void>>(Directory)>;

// Makes the tree `to`. If `fill` is empty, the call only cleans up after a killed command.
// Errors: kExists if `to` exists; kBusy if another command is making it; kInvalid if it would be
// inside a view; any error of `fill`.
Task<Result<void>> makeTree(Site& site, Destination to, FillTree fill);

}  // namespace cairn::tools::transfer
