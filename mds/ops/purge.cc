// One step of freeing an unlinked inode without holders, or the chunks left by large truncations.
// The leader repeats it while orphans() lists the inode without holders, or with condemned chunks.
//
// Errors: kNotFound (nothing left to do there), kBusy (held by a session, with nothing condemned),
// kInvalid (limit 0).
#include <algorithm>

#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"
#include "mds/ops/unlink.h"
#include "mds/trash/entries.h"

namespace cairn::mds::ops {

Result<void> purge(OpContext& ctx, schema::Purge::Reader args) {
  const InodeId ino(args.getIno());
  size_t budget = std::min<size_t>(args.getLimit(), kMaxDiscards);
  if (budget == 0) return fail(Errc::kInvalid);
  const auto* holders = ctx.orphan(ino);
  if (holders == nullptr) return fail(Errc::kNotFound);
  const bool held = !holders->empty();
  auto found = ctx.storedInode(ino);
  TRY(found);
  if (*found == nullptr)
    return fail(Errc::kCorrupt, "orphan " + std::to_string(ino.value) + " has no inode");
  Inode& inode = **found;
  if (held) {
    if (inode.condemned.empty()) return fail(Errc::kBusy);
    return discardCondemned(ctx, inode, budget);
  }
  bool done;
  if (inode.nlink == 0 && inode.trashNames == 0) {
    TRY(freeContents(ctx, inode, budget));
    done = inode.chunkCount == 0 && inode.xattrCount == 0;
  } else {
    TRY(discardCondemned(ctx, inode, budget));
    done = inode.condemned.empty();
    if (done && inode.nlink == 0) return retire(ctx, inode);
  }
  if (done) ctx.dropOrphan(ino);
  return {};
}

}  // namespace cairn::mds::ops
