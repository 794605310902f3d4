// Helpers for the operations that lock, unlock or remove snapshots.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// The snapshots in DIR/.snap/NAME; if `file` is not empty, only the one of that file.
// Errors: kNotFound.
Result<std::vector<Snapshot>> snapshotsNamed(OpContext& ctx, InodeId dir, std::string_view name,
                                             std::string_view file);
// The end of a lock that begins with this command.
int64_t lockEndNs(const OpContext& ctx, uint32_t forSec);

}  // namespace cairn::mds::ops
