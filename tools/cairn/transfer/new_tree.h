// Makes a directory tree that appears whole or not at all. The tree is built in a private directory
// beside the destination, its stage, and then renamed. The stage stays if the command is killed, or
// fails after a checkpoint. The next command with the same destination resumes or removes it.
#pragma once

#include "tools/cairn/transfer/stage.h"

namespace cairn::tools::transfer {

// The place of a directory that may not exist yet.
struct Destination {
  std::string path;  // for messages
  InodeId parent;
  std::string name;
};

// Starts or resumes the tree of a stage, and writes its contents.
using FillTree = std::function<Task<Result<void>>(Stage)>;

// Makes the tree `to`. If `fill` is empty, the call only removes the stage.
// Errors: kExists if `to` exists; kBusy if another command is still making it after `patience`;
// kInvalid if it would be inside a view; any error of `fill`.
Task<Result<void>> makeTree(Site& site, Destination to, FillTree fill, Duration patience = 0s);
// Removes the stage of `to`, if it has one.
Task<Result<void>> discardStage(Site& site, Destination to);
// See Stage::token().
Task<Result<std::string>> stageToken(Site& site, Destination to);

}  // namespace cairn::tools::transfer
