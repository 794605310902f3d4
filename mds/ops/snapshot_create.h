// Checks a new snapshot's name. The server also runs this check before it blocks writers.
#pragma once

#include "mds/state/state_machine.h"

namespace cairn::mds::ops {

// kExists if `there` is in the way of a snapshot `name` of `dir`, or of its `file` if that is not
// empty. Snapshots of different files may have the same name.
Result<void> checkNameFree(const Snapshot& there, InodeId dir, std::string_view file,
                           std::string_view name);

}  // namespace cairn::mds::ops
