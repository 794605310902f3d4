// chmod, chown, utimensat and truncate.
//
// Errors: kStale; for a size kIsDirectory, kInvalid (not a file), kTooBig, kBusyTryLater (too many
// large truncations are still being freed); for an owner or a group kQuota.
#include <sys/stat.h>

#include <algorithm>

#include "mds/ops/attributes.h"
#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"
#include "mds/ops/xattrs.h"

namespace cairn::mds::ops {
namespace {

Result<void> resize(OpContext& ctx, Inode& file, uint64_t size) {
  if (size > kMaxFileSize) return fail(Errc::kTooBig);
  // After a shrink, tailUnclean alone tracks stale data past the new end.
  noteWriter(file, ctx.session(), size != file.size);
  if (size < file.size) {
    TRY(discardFrom(ctx, file, static_cast<uint32_t>(roundUp(size, kChunkSize) / kChunkSize)));
    // Data past the new end in the last chunk must never reappear. A client zeroes it before it
    // extends the file.
    file.tailUnclean = false;
    if (size % kChunkSize != 0) {
      const auto index = static_cast<uint32_t>(size / kChunkSize);
      auto tail = ctx.state().chunk(file.ino, index);
      TRY(tail);
      file.tailUnclean = *tail && !file.condemns(index, (*tail)->id);
    }
  }
  // In an empty file the client frees reserved space only up to this offset (File::unreserveEmpty).
  constexpr uint64_t kFreedByClient = 4096 * kChunkSize;
  if (size < file.size || (size == 0 && file.allocatedEnd <= kFreedByClient)) file.allocatedEnd = 0;
  if (size > file.size) file.sparse = true;
  if (size != file.size) uncount(file);
  file.size = size;
  ++file.dataVersion;
  ctx.modified(file);  // also when the size stays: truncate(2) marks mtime and ctime
  return {};
}

// True for the changes that an append-only inode allows: touch(1), and growth by fallocate(2).
bool onlyAdds(const Inode& inode, schema::Setattr::Reader args) {
  return !args.getSetMode() && !args.getSetUid() && !args.getSetGid() &&
         (!args.getSetSize() || args.getSize() > inode.size) &&
         (!args.getSetAtime() || args.getAtimeNow()) && (!args.getSetMtime() || args.getMtimeNow());
}

}  // namespace

Result<void> setattr(OpContext& ctx, schema::Setattr::Reader args) {
  auto found = args.getSetSize() ? ctx.regularFile(InodeId(args.getIno()))
                                 : ctx.inode(InodeId(args.getIno()));
  TRY(found);
  Inode& inode = **found;
  TRY(onlyAdds(inode, args) ? inode.protection.allowsAdding() : inode.protection.allowsChanging());
  if (args.getSetSize()) TRY(resize(ctx, inode, args.getSize()));
  if (args.getClearSuid()) clearSuid(inode);
  if (args.getClearSuid() || args.getSetSize() || args.getSetUid() || args.getSetGid())
    TRY(dropCapability(ctx, inode));
  if (args.getSetMode()) TRY(setMode(ctx, inode, args.getMode()));
  if (args.getSetUid()) inode.uid = args.getUid();
  if (args.getSetGid()) inode.gid = args.getGid();
  if (isLimitedChown(args, ctx.command().getCaller())) ctx.owners().enforce();
  const bool any = args.getSetSize() || args.getClearSuid() || args.getSetMode() ||
                   args.getSetUid() || args.getSetGid() || args.getSetAtime() || args.getSetMtime();
  if (args.getHeldNs() != 0) {
    // The lease holder has already exposed this ctime, so store it unless it is ahead of our clock.
    ctx.touch(inode);
    inode.ctimeNs =
        std::clamp(args.getHeldNs(), inode.ctimeNs, std::max(inode.ctimeNs + 1, ctx.timeNs()));
  } else if (any) {
    ctx.changed(inode);
  }
  if (args.getSetAtime()) inode.atimeNs = args.getAtimeNow() ? ctx.timeNs() : args.getAtimeNs();
  if (args.getSetMtime()) inode.mtimeNs = args.getMtimeNow() ? ctx.timeNs() : args.getMtimeNs();
  ctx.replyAttr(inode);
  return {};
}

}  // namespace cairn::mds::ops
