// Removes the quota of a directory, a user or a group. A directory's files still count for the
// quotas above it.
//
// Errors: kStale, kNotDirectory, kNotFound (there is no such quota).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> quotaRemove(OpContext& ctx, schema::QuotaRemove::Reader args) {
  const InodeId ino(args.getDir());
  const auto owner = QuotaOwner::read(args.getOwner());
  if (args.hasOwner() && !ino) return ctx.owners().remove(owner);
  auto dir = ctx.directory(ino);
  TRY(dir);
  if (args.hasOwner()) {
    TRY(ctx.owners().remove({owner, ino}));
    return ctx.quotas().setScope(**dir, ctx.owners().hasLimits(ino));
  }
  return args.getSubdirs() ? ctx.quotas().dropSubdirLimits(**dir)
                           : ctx.quotas().dropOwnLimits(**dir);
}

}  // namespace cairn::mds::ops
