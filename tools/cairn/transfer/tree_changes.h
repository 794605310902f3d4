// Describes the difference between two snapshots of a directory as steps.
#pragma once

#include "tools/cairn/transfer/file_changes.h"

namespace cairn::tools::transfer {

// The steps that turn `before` into `after`. An unset `before` is an empty directory. The source
// fails with kStale if one of the snapshots is removed while it runs.
StepSource treeChanges(Site& site, InodeId before, InodeId after, Reach reach);

Stat statOf(const DiffEntry& entry);

}  // namespace cairn::tools::transfer
