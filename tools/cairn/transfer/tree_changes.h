// Describes the difference between two snapshots of a directory as steps.
#pragma once

#include "tools/cairn/transfer/file_changes.h"

namespace cairn::tools::transfer {

// Produces the steps that turn `before` into `after`. If `before` is unset, the steps start from an
// empty directory. The returned StepSource fails with kStale if one of the snapshots is removed
// meanwhile.
StepSource treeChanges(Site& site, InodeId before, InodeId after, Reach reach);

Stat statOf(const DiffEntry& entry);

}  // namespace cairn::tools::transfer
