// One more name for an inode that is not a directory; symlinks may have several names.
//
// Errors: kPermission (a directory), kNotFound (unlinked meanwhile, and not made without a name),
// kTooManyLinks, kExists, kCrossDevice (another realm or write-once directory), and those of a
// directory and a name (make.cc).
#include "mds/ops/limits.h"
#include "mds/ops/ops.h"
#include "mds/ops/unlink.h"
#include "mds/worm/ops.h"

namespace cairn::mds::ops {

Result<void> link(OpContext& ctx, schema::Link::Reader args) {
  const auto name = nameOf(args.getName());
  TRY(checkName(name));
  auto parent = ctx.directory(InodeId(args.getParent()));
  TRY(parent);
  auto source = ctx.inode(InodeId(args.getIno()));
  TRY(source);
  Inode& inode = **source;
  if (inode.isDirectory()) return fail(Errc::kPermission);
  if (inode.realm != (*parent)->realm)
    return fail(Errc::kCrossDevice,
                "a link cannot lead into or out of the directory of a confined key");
  TRY(checkWormMove(inode, **parent));
  // An unlinked inode cannot be relinked, because purge relies on it staying unlinked. An inode
  // that never had a name may be linked while it is held.
  if (inode.nlink == 0 && !inode.linkable) return fail(Errc::kNotFound);
  auto taken = ctx.hasEntry(**parent, name);
  TRY(taken);
  if (*taken) return fail(Errc::kExists);
  TRY((*parent)->protection.allowsAdding());
  TRY(inode.protection.allowsRemoving(ctx.timeNs()));
  if (inode.nlink >= kMaxLinks) return fail(Errc::kTooManyLinks);

  inode.linkable = false;
  ctx.changed(inode);
  addName(ctx, **parent, name, inode);
  ctx.modified(**parent);
  ctx.replyEntry(inode);
  return {};
}

}  // namespace cairn::mds::ops
