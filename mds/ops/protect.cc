// Sets the flags of chattr(1). The operations that these flags forbid check them themselves. Data
// goes directly to the OSDs, so clients check writes (client/core/file_protect.cc).
//
// Errors: kStale, kNotFound (it has no name), kNotSupported (an unknown flag, the root, a view,
// neither a file nor a directory), kPermission (a sealed file, until its retention ends).
#include "mds/expiry/ops.h"
#include "mds/ops/ops.h"
#include "mds/worm/ops.h"

namespace cairn::mds::ops {

Result<void> protect(OpContext& ctx, schema::Protect::Reader args) {
  auto found = ctx.inode(InodeId(args.getIno()));
  TRY(found);
  Inode& inode = **found;
  if ((args.getFlags() & ~Protection::kAll) != 0)
    return fail(Errc::kNotSupported, "this MDS does not know that flag");
  if (inode.view || (!inode.isRegular() && !inode.isDirectory()))
    return fail(Errc::kNotSupported, "only ordinary files and directories can be protected");
  if (inode.ino == kRootInode)
    return fail(Errc::kNotSupported, "the root must stay unprotected: it holds the list of views");
  // A protected file could not leave the trash, and has no name through which to lift the flag.
  if (inode.nlink == 0) return fail(Errc::kNotFound);
  if (inode.isDirectory() && inode.protection.any() && args.getFlags() == 0)
    TRY(restartExpiryBelow(ctx, inode.ino));
  if (inode.protection.sealed() && args.getFlags() != inode.protection.flags) {
    if (inode.protection.sealedUntilNs > ctx.timeNs()) return inode.protection.allowsChanging();
    inode.protection.sealedUntilNs = 0;
    TRY(queueForSeal(ctx, inode, inode.worm));
  }
  inode.protection.flags = args.getFlags();
  ctx.changed(inode);
  ctx.replyAttr(inode);
  return {};
}

}  // namespace cairn::mds::ops
