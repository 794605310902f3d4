// Removes the quota of a directory, a user or a group. A directory's files still count for the
// quotas above it.
//
// Errors: kStale, kNotDirectory, kNotFound (there is no such quota).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> quotaRemove(OpContext& ctx, schema::QuotaRemove::Reader args) {
  if (args.hasOwner()) return ctx.owners().remove(QuotaOwner::read(args.getOwner()));
  auto dir = ctx.directory(InodeId(args.getDir()));
  TRY(dir);
  return args.getSubdirs() ? ctx.quotas().dropSubdirLimits(**dir)
                           : ctx.quotas().dropOwnLimits(**dir);
}

}  // namespace cairn::mds::ops
