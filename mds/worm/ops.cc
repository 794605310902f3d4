#include "mds/worm/ops.h"

#include <algorithm>

#include "mds/ops/limits.h"
#include "mds/ops/snapshot_lock.h"
#include "mds/worm/records.h"

namespace cairn::mds::ops {
namespace {

int64_t retentionEndNs(const OpContext& ctx, uint32_t forSec) {
  return forSec == UINT32_MAX ? INT64_MAX : lockEndNs(ctx, forSec);
}

Result<void> checkNewWormTop(OpContext& ctx, const Inode& dir) {
  if (dir.ino == kRootInode)
    return fail(Errc::kInvalid, "the root cannot be write-once; name a directory below it");
  if (dir.worm)
    return fail(Errc::kInvalid,
                "it lies in a write-once directory; name that directory, or one outside of it");
  Result<const Inode*> at = &dir;
  for (uint32_t depth = 0; (*at)->ino != kRootInode && depth < kMaxDepth; ++depth) {
    if ((*at)->view) return fail(Errc::kInvalid, "name a directory outside of views");
    at = ctx.inode((*at)->parent);
    TRY(at);
  }
  if (dir.size != 0 || dir.trashEntries != 0 || ctx.state().snapshots.shownOf(dir.ino))
    return fail(Errc::kNotEmpty,
                "it has files, snapshots or entries in the trash; name a new directory, and copy "
                "the files there with `cairn cp`, which shares their blocks");
  return {};
}

// Clients do not see the flag, so this needs no recall.
Result<void> pinDirectories(OpContext& ctx, const std::vector<InodeId>& dirs) {
  for (InodeId ino : dirs) {
    auto dir = ctx.storedInode(ino);
    TRY(dir);
    if (*dir != nullptr && !std::exchange((*dir)->pinned, true)) ctx.store(**dir);
  }
  return {};
}

Result<void> requeueForSeal(OpContext& ctx, WormEntry entry) {
  WormRecords records(ctx.state());
  records.erase(entry);
  auto found = ctx.state().inode(entry.file);
  TRY(found);
  if (!*found || (*found)->nlink == 0) return {};
  const Inode& file = **found;
  if (file.protection.sealed()) {
    auto above = records.directoriesAbove(file, entry.dir);
    TRY(above);
    return pinDirectories(ctx, *above);
  }
  auto rule = records.rule(entry.top);
  TRY(rule);
  // The ctime may come from a client's wrong clock, so it can move the visit only within bounds.
  const int64_t changedNs =
      std::clamp(file.ctimeNs, ctx.timeNs() - rule->afterNs() / 2, ctx.timeNs());
  entry.dueNs = changedNs + rule->afterNs();
  entry.version = file.changeVersion;
  records.put(entry);
  return {};
}

}  // namespace

Result<void> wormSet(OpContext& ctx, schema::WormSet::Reader args) {
  constexpr uint32_t kDefaultAfterSec = 3600;
  auto found = ctx.directory(InodeId(args.getDir()));
  TRY(found);
  Inode& dir = **found;
  WormRecords records(ctx.state());
  Result<WormRule> rule = WormRule{dir.ino, 0, kDefaultAfterSec};
  if (dir.worm != dir.ino) {
    TRY(checkNewWormTop(ctx, dir));
    ctx.touch(dir);
    dir.worm = dir.ino;
  } else if (args.getKeepSec() == 0 || args.getAfterSec() == 0) {
    rule = records.rule(dir.ino);  // a command with both times can replace a damaged rule
    TRY(rule);
  }
  if (args.getKeepSec() != 0) rule->keepSec = args.getKeepSec();
  if (args.getAfterSec() != 0) rule->afterSec = args.getAfterSec();
  if (rule->keepSec == 0)
    return fail(Errc::kInvalid, "say how long files must stay, for example with --keep 30d");
  records.put(*rule);
  return {};
}

Result<void> wormSeal(OpContext& ctx, schema::WormSeal::Reader args) {
  auto found = ctx.regularFile(InodeId(args.getIno()));
  TRY(found);
  Inode& file = **found;
  if (!file.worm) return fail(Errc::kInvalid, "it is not in a write-once directory");
  WormRecords records(ctx.state());
  auto above = records.directoriesAbove(file, file.worm);
  TRY(above);
  TRY(pinDirectories(ctx, *above));
  int64_t untilNs = file.protection.sealedUntilNs;
  if (!file.protection.sealed()) {
    if (above->empty()) return fail(Errc::kInvalid, "it is removed, or a working file of Cairn");
    auto rule = records.rule(file.worm);
    TRY(rule);
    untilNs = retentionEndNs(ctx, rule->keepSec);
  }
  if (args.getForSec() != 0) untilNs = std::max(untilNs, retentionEndNs(ctx, args.getForSec()));
  if (untilNs == file.protection.sealedUntilNs) return {};
  file.protection.flags |= Protection::kImmutable;
  file.protection.sealedUntilNs = untilNs;
  ctx.changed(file);
  return {};
}

Result<void> wormRelease(OpContext& ctx, schema::WormRelease::Reader args) {
  auto file = ctx.regularFile(InodeId(args.getIno()));
  TRY(file);
  if ((*file)->protection.sealedUntilNs <= ctx.timeNs()) return {};
  (*file)->protection.sealedUntilNs = ctx.timeNs();
  ctx.changed(**file);
  return {};
}

Result<void> wormRequeue(OpContext& ctx, capnp::List<schema::WormEntry>::Reader entries) {
  for (auto e : entries)
    TRY(requeueForSeal(
        ctx, {InodeId(e.getTop()), e.getDueNs(), InodeId(e.getFile()), InodeId(e.getDir())}));
  return {};
}

Result<void> queueForSeal(OpContext& ctx, const Inode& inode, InodeId dir) {
  if (!inode.worm || !inode.isRegular()) return {};
  WormRecords records(ctx.state());
  auto rule = records.rule(inode.worm);
  TRY(rule);
  records.put(WormEntry{inode.worm, ctx.timeNs() + rule->afterNs() / 2, inode.ino, dir});
  return {};
}

Result<void> checkWormMove(const Inode& moved, const Inode& to) {
  if (to.worm != (moved.worm == moved.ino ? InodeId{} : moved.worm))
    return fail(Errc::kCrossDevice,
                "nothing can move or be linked into or out of a write-once directory; copy it");
  if (moved.pinned && moved.size != 0)
    return fail(Errc::kPermission,
                "a directory that has had sealed files keeps its name until it is empty");
  return {};
}

}  // namespace cairn::mds::ops
