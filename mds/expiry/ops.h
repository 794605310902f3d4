// The commands for expiry rules, and the steps that other commands take for them (README.md).
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Errors: kStale, kNotDirectory, kNotFound, and those of ExpiryRules::ruleFor().
Result<void> expirySet(OpContext& ctx, schema::ExpirySet::Reader args);
// Errors: kNotFound if the directory has no rule of its own.
Result<void> expiryUnset(OpContext& ctx, schema::ExpiryRef::Reader args);
// Records the command's time in the rule. If the clock may have jumped, the ages of all entries
// under the rule restart at zero.
Result<void> expiryTick(OpContext& ctx, schema::ExpiryRef::Reader args);
// Marks the files as used. A file that is gone is left out.
Result<void> expiryUsed(OpContext& ctx, capnp::List<uint64_t>::Reader files);

// Errors: kBusy unless `victim`, an entry of `dir`, is due at the command's time.
Result<void> checkExpired(OpContext& ctx, const Inode& dir, const Inode& victim);
// Call for each inode that a rename puts into `to`. If `moved` is a directory and a rule applies in
// `to`, the ages below `moved` restart at zero under that rule.
Result<void> noteMoveForExpiry(OpContext& ctx, const Inode& moved, const Inode& to);
// Makes all ages below `dir` begin again.
Result<void> restartExpiryBelow(OpContext& ctx, InodeId dir);
// Makes all ages begin again.
Result<void> restartExpiry(OpContext& ctx);

}  // namespace cairn::mds::ops
