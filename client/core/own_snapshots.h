// Finds out whether snapshots prevent the removal of a directory.
#pragma once

#include "client/core/filesystem.h"

namespace cairn::client {

// True if a snapshot was taken of this directory itself. Snapshots of its ancestors do not count.
Task<Result<bool>> hasOwnSnapshots(Filesystem& fs, InodeId directory);

}  // namespace cairn::client
