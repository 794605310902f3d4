// Updates atime, and no other attribute, for reads that a mount reports.
//
// The current record decides whether an update is due, so only the first of many readers causes
// one. A reader's time is capped at the MDS's clock.
//
// Errors: none of its own. An inode that is gone is left out.
#include <algorithm>

#include "common/base/access_time.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> accessed(OpContext& ctx, schema::Accessed::Reader args) {
  for (auto access : args.getAccesses()) {
    auto found = ctx.inode(InodeId(access.getIno()));
    if (!found && found.error().code == Errc::kStale) continue;
    TRY(found);
    Inode& inode = **found;
    const int64_t at = std::min(access.getTimeNs(), ctx.timeNs());
    if (!accessDue(inode.atimeNs, inode.mtimeNs, inode.ctimeNs, at, args.getAlways())) continue;
    inode.atimeNs = at;
    ctx.store(inode);
  }
  return {};
}

}  // namespace cairn::mds::ops
