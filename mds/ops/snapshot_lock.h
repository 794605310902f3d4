// Helpers for the operations that lock, unlock or remove snapshots.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Returns all snapshots that appear in DIR/.snap/NAME. Snapshots of different files can share a
// name. If `file` is not empty, returns only that file's snapshot.
// Errors: kNotFound.
Result<std::vector<Snapshot>> snapshotsNamed(OpContext& ctx, InodeId dir, std::string_view name,
                                             std::string_view file);
// Returns the time at which a new lock expires: `forSec` seconds after ctx.timeNs().
int64_t lockEndNs(const OpContext& ctx, uint32_t forSec);

}  // namespace cairn::mds::ops
