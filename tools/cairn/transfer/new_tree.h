// Makes a directory tree that appears whole or not at all. The tree grows in a private directory
// beside its final place. The next attempt with the same name clears what a killed one has left.
#pragma once

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

// The place of a directory that may not exist yet.
struct Destination {
  std::string path;  // for messages
  InodeId parent;
  std::string name;
};

using FillTree = std::function<Task<Result<void>>(Directory)>;

// Errors: kExists, kBusy, kInvalid in a view, and those of `fill`. If `fill` is empty, the call
// only removes the remains of a killed attempt.
Task<Result<void>> makeTree(Site& site, Destination to, FillTree fill);

}  // namespace cairn::tools::transfer
