// Carries out steps in a directory. It reaches inodes only by single names from that directory
// downwards, and never follows a symbolic link. So no step can leave the tree.
#pragma once

#include <map>

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

struct Applied {
  bool began = false;  // the tree may have been changed
  // The attributes that kFinish has set. The caller first adds those of an earlier rollback.
  std::map<InodeId, Stat> finished;
};

// The changes are durable when it returns. After an error, some of them are made.
// `before` is the snapshot of `top` from which the steps start; it is unset for a new tree.
// Errors: kBusy if a file to change or remove is locked, or was written after `before`.
Task<Result<void>> applySteps(Site& site, Directory top, StepSource source, Applied& applied,
                              InodeId before = {});

// Sets the pool of a directory or of an empty file, unless that pool has been removed.
Task<Result<void>> choosePool(Site& site, InodeId ino, PoolId pool);

}  // namespace cairn::tools::transfer
