// Checks a new snapshot's name. The server also runs this check before it blocks writers.
#pragma once

#include "mds/state/state_machine.h"

namespace cairn::mds::ops {

// kExists if the existing snapshot `there` conflicts with a new snapshot called `name`. The new
// snapshot covers `dir` if `file` is empty. Otherwise it covers only that file in `dir`.
// Snapshots of different files may have the same name.
Result<void> checkNameFree(const Snapshot& there, InodeId dir, std::string_view file,
                           std::string_view name);

}  // namespace cairn::mds::ops
