// renameat2(2) with all its flags.
//
// Errors: kNotFound, kExists (NOREPLACE), kIsDirectory / kNotDirectory / kNotEmpty (the inode to be
// replaced), kLoop (a directory below itself), kTooManyLinks (also: a directory too deep), kInvalid
// (flags), kCrossDevice (another realm), kBusy (Rename.only), those of checkWormMove(), and the
// directory and name errors of make.cc.
#include <sys/stat.h>

#include "common/base/rename_flags.h"
#include "mds/expiry/ops.h"
#include "mds/ops/limits.h"
#include "mds/ops/ops.h"
#include "mds/ops/unlink.h"
#include "mds/ops/xattrs.h"
#include "mds/worm/ops.h"

namespace cairn::mds::ops {
namespace {

enum Flag : uint32_t { kNoReplace = 1, kExchange = 2, kWhiteout = 4, kAllFlags = 7 | kRenameParks };

Result<void> refuseLoop(OpContext& ctx, const Inode& moved, const Inode& from, const Inode& to) {
  if (!moved.isDirectory() || from.ino == to.ino) return {};
  auto below = ctx.isBelow(to, moved);
  TRY(below);
  if (*below) return fail(Errc::kLoop);
  return {};
}

// A realm can move as a whole, but not into another realm.
Result<void> checkRealm(const Inode& moved, const Inode& to, uint32_t flags) {
  const bool outside = moved.realm == moved.ino || (flags & kRenameParks) != 0;
  if (to.realm == (outside ? InodeId{} : moved.realm)) return {};
  return fail(Errc::kCrossDevice,
              "a file cannot move into or out of the directory of a confined key");
}

Result<void> checkReplaceable(OpContext& ctx, const Inode& source, const Inode& target) {
  if (target.isDirectory()) {
    if (!source.isDirectory()) return fail(Errc::kIsDirectory);
    if (target.size != 0 || ctx.state().snapshots.shownOf(target.ino)) return fail(Errc::kNotEmpty);
  } else if (source.isDirectory()) {
    return fail(Errc::kNotDirectory);
  }
  return {};
}

// Mounts of release 392fbea do not name their callers.
uint32_t rootIfUnknown(uint32_t id) {
  return id == UINT32_MAX ? 0 : id;
}

}  // namespace

Result<void> rename(OpContext& ctx, schema::Rename::Reader args) {
  const auto name = nameOf(args.getName()), newName = nameOf(args.getNewName());
  const uint32_t flags = args.getFlags();
  if ((flags & ~uint32_t{kAllFlags}) != 0) return fail(Errc::kInvalid);
  const bool exchange = (flags & kExchange) != 0;
  if (exchange && flags != kExchange) return fail(Errc::kInvalid);
  TRY(checkName(name));
  TRY(checkName(newName));

  auto oldParent = ctx.directory(InodeId(args.getParent()));
  TRY(oldParent);
  auto newParent = ctx.directory(InodeId(args.getNewParent()));
  TRY(newParent);
  Inode &from = **oldParent, &to = **newParent;
  auto foundSource = ctx.child(from, name);
  TRY(foundSource);
  auto foundTarget = ctx.child(to, newName);
  TRY(foundTarget);
  Inode *source = *foundSource, *target = *foundTarget;
  if (source == nullptr || (exchange && target == nullptr)) return fail(Errc::kNotFound);
  if (target != nullptr && (flags & kNoReplace) != 0) return fail(Errc::kExists);
  if (target != nullptr) TRY(checkVictim(*target, args.getOnly()));
  TRY(checkAsBatched(ctx, source, target));
  if (source == target) return {};  // POSIX: two names of one file, or one name: nothing happens

  TRY(checkRemovable(ctx, from, *source));
  TRY(target != nullptr ? checkRemovable(ctx, to, *target) : to.protection.allowsAdding());
  TRY(refuseLoop(ctx, *source, from, to));
  if (exchange)
    TRY(refuseLoop(ctx, *target, to, from));
  else if (target != nullptr)
    TRY(checkReplaceable(ctx, *source, *target));
  TRY(checkRealm(*source, to, flags));
  if (exchange) TRY(checkRealm(*target, from, flags));
  TRY(checkWormMove(*source, to));
  if (exchange) TRY(checkWormMove(*target, from));
  const bool gainsDirectory =
      source->isDirectory() && (target == nullptr || !target->isDirectory()) && &from != &to;
  const bool losesDirectory = exchange && target->isDirectory() && !source->isDirectory();
  if ((gainsDirectory && to.nlink >= kMaxLinks) ||
      (losesDirectory && &from != &to && from.nlink >= kMaxLinks))
    return fail(Errc::kTooManyLinks);

  TRY(noteMoveForExpiry(ctx, *source, to));
  if (exchange) TRY(noteMoveForExpiry(ctx, *target, from));
  ctx.detach(from, name, *source);
  if (target != nullptr) ctx.detach(to, newName, *target);
  ctx.attach(to, newName, *source);
  if (exchange) ctx.attach(from, name, *target);
  if ((flags & kWhiteout) != 0) {
    // Overlay filesystems mark a deleted entry with a character device 0:0.
    const auto caller = ctx.command().getCaller();
    const uint32_t gid = (from.mode & S_ISGID) != 0 ? from.gid : rootIfUnknown(caller.getGid());
    Inode& whiteout = ctx.newInode(S_IFCHR, rootIfUnknown(caller.getUid()), gid, from);
    TRY(inheritAcl(ctx, from, whiteout, 0));
    ctx.attach(from, name, whiteout);
    ctx.owners().enforce();
  }
  if (ctx.quotas().inside(from) != ctx.quotas().inside(to) || (flags & kWhiteout) != 0) {
    ctx.quotas().enforce(from);
    ctx.quotas().enforce(to);
  }
  if (ctx.quotas().scopeInside(from) != ctx.quotas().scopeInside(to)) ctx.owners().enforce();
  ctx.modified(from);
  ctx.modified(to);
  ctx.changed(*source);
  if (exchange) ctx.changed(*target);
  if (target != nullptr && !exchange) return dropName(ctx, to, newName, *target, args.getKeep());
  return {};
}

}  // namespace cairn::mds::ops
