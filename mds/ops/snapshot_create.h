// Checks a new snapshot's name. The check runs twice: before the MDS pauses writers for the
// snapshot, and again when the command is applied.
#pragma once

#include "mds/state/state_machine.h"

namespace cairn::mds::ops {

// Checks that a new snapshot called `name` does not clash with the snapshot `existing`. If `file`
// is empty, the new snapshot is of the directory `dir`. Otherwise it is of the file called `file`
// in `dir`. Returns kExists if `existing` has the same name and is listed in the same place
// (`dir`/.snap). As an exception, snapshots of two different files may share a name.
Result<void> checkNameFree(const Snapshot& existing, InodeId dir, std::string_view file,
                           std::string_view name);

}  // namespace cairn::mds::ops
