// The commands of tiering in the state machine (TierCommand in common/schema/tiering.capnp).
#pragma once

#include "common/schema/tiering.capnp.h"
#include "mds/ops/context.h"

namespace cairn::mds::ops {

Result<void> tier(OpContext& ctx, schema::TierCommand::Reader command);

// Errors: kStale, kNotDirectory, kInvalid, kNotFound (the pool does not exist, or there is nothing
// to remove).
Result<void> setPolicy(OpContext& ctx, schema::TierSet::Reader args);
// True if setPolicy(args) may change the inode's pool as well as its rule or pin. If so, recall the
// leases on the inode before calling setPolicy().
bool changesLayout(schema::TierSet::Reader args);
// Recall the leases on the inodes first. Errors: kNotFound (a pool does not exist), kInvalid (a
// rule names both pools).
Result<void> replacePool(OpContext& ctx, schema::TierReplacePool::Reader args);
// Call when the inode is freed. Removes its policy (its rule and pin).
Result<void> dropPolicy(OpContext& ctx, InodeId ino);
// kBusy if a rule or a pin names the pool.
Result<void> checkNoPolicyNames(OpContext& ctx, const Pool& pool);

}  // namespace cairn::mds::ops
