// Removes a directory's quota. Its files still count for the quotas above the directory.
//
// Errors: kStale, kNotDirectory, kNotFound (the directory has no quota).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> quotaRemove(OpContext& ctx, schema::QuotaRemove::Reader args) {
  auto dir = ctx.directory(InodeId(args.getDir()));
  TRY(dir);
  if (!ctx.quotas().hasQuota((*dir)->ino))
    return fail(Errc::kNotFound, "the directory has no quota of its own; see: cairn quota ls");
  ctx.quotas().remove(**dir);
  return {};
}

}  // namespace cairn::mds::ops
