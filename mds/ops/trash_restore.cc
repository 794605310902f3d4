// Takes an entry from the trash, and links its inode into the directory that it was removed from.
// No kernel has checked the caller's rights, so this operation checks them.
//
// Errors: kNotFound (no such entry is visible to the caller), kAccess, kExists, kQuota,
// kTooManyLinks, kNotSupported (a view), and those of a directory and a name (make.cc).
#include <unistd.h>

#include <algorithm>

#include "mds/ops/acl.h"
#include "mds/ops/limits.h"
#include "mds/ops/ops.h"
#include "mds/ops/unlink.h"
#include "mds/ops/xattrs.h"
#include "mds/trash/entries.h"

namespace cairn::mds::ops {
namespace {

Result<bool> mayRestoreInto(OpContext& ctx, const Inode& dir, capnp::List<uint32_t>::Reader more) {
  constexpr uint32_t kNeeded = W_OK | X_OK;
  const auto caller = ctx.command().getCaller();
  if (caller.getUid() == 0 || caller.getUid() == dir.uid) return true;  // the owner could chmod it
  std::vector<uint32_t> groups{caller.getGid()};
  for (uint32_t gid : more) groups.push_back(gid);
  auto acl = aclOf(ctx, dir, kAccessAcl);
  TRY(acl);
  if (*acl) return (*acl)->permits(caller.getUid(), groups, dir.gid, kNeeded);
  const uint32_t rights = std::ranges::count(groups, dir.gid) != 0 ? dir.mode >> 3 : dir.mode;
  return (rights & kNeeded) == kNeeded;
}

}  // namespace

Result<void> trashRestore(OpContext& ctx, schema::TrashRestore::Reader args) {
  const auto name = nameOf(args.getName());
  TRY(checkName(name));
  auto parent = ctx.directory(InodeId(args.getDir()));
  TRY(parent);
  Inode& dir = **parent;
  if (dir.view) return fail(Errc::kNotSupported);
  auto entry = ctx.state().trash.entry({dir.ino, args.getId()});
  TRY(entry);
  auto found = inodeOfTrash(ctx, entry->ino);
  TRY(found);
  Inode& inode = **found;
  if (!entry->visibleTo(ctx.command().getCaller().getUid(), inode)) return fail(Errc::kNotFound);
  auto allowed = mayRestoreInto(ctx, dir, args.getGroups());
  TRY(allowed);
  if (!*allowed) return fail(Errc::kAccess);
  auto taken = ctx.hasEntry(dir, name);
  TRY(taken);
  if (*taken) return fail(Errc::kExists);
  TRY(dir.protection.allowsAdding());
  TRY(inode.protection.allowsRemoving(ctx.timeNs()));
  if ((inode.isDirectory() ? dir : inode).nlink >= kMaxLinks) return fail(Errc::kTooManyLinks);

  ctx.changed(inode);
  ctx.modified(dir);
  TRY(takeFromTrash(ctx, *entry, inode));
  addName(ctx, dir, name, inode);
  // A kernel marks a removed directory as dead. A new generation makes it discard that inode.
  if (inode.isDirectory()) ++inode.generation;
  return {};
}

}  // namespace cairn::mds::ops
