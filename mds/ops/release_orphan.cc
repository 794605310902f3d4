// A session closed an unlinked inode. After the last holder, a small inode is freed at once and a
// large one by purge. Releasing an inode that is not held succeeds, so a repeated close is safe.
#include <algorithm>

#include "mds/ops/ops.h"
#include "mds/ops/unlink.h"

namespace cairn::mds::ops {

Result<void> releaseOrphan(OpContext& ctx, schema::ReleaseOrphan::Reader args) {
  const InodeId ino(args.getIno());
  const auto* heldBy = ctx.orphan(ino);
  if (heldBy == nullptr) return {};
  auto holders = *heldBy;
  if (std::erase(holders, SessionId(args.getSession())) == 0) return {};
  if (!holders.empty()) {
    ctx.setOrphan(ino, std::move(holders));
    return {};
  }
  auto inode = ctx.storedInode(ino);
  TRY(inode);
  if (*inode == nullptr)
    return fail(Errc::kCorrupt, "orphan " + std::to_string(ino.value) + " has no inode");
  return release(ctx, **inode);
}

}  // namespace cairn::mds::ops
