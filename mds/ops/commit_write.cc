// Data up to `size` is durable on the OSDs: the file is at least that long from now on.
//
// Errors: kStale, kIsDirectory, kInvalid (not a file), kTooBig.
#include <algorithm>

#include "mds/ops/attributes.h"
#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"
#include "mds/ops/xattrs.h"

namespace cairn::mds::ops {

// The first value of kCommandRules with which a count of blocks keeps the data version.
constexpr uint32_t kCountKeepsVersionSinceRules = 32;

Result<void> commitWrite(OpContext& ctx, schema::CommitWrite::Reader args) {
  if (std::max(args.getSize(), args.getAllocatedEnd()) > kMaxFileSize) return fail(Errc::kTooBig);
  auto found = ctx.regularFile(InodeId(args.getIno()));
  TRY(found);
  Inode& file = **found;
  // A client that extends a file has already found its tail clean, or cleaned it.
  const bool extends = args.getSize() > file.size;
  // A count of blocks may follow at any time.
  if (extends || args.getSetMtime() || args.getReplaced().size() != 0 || args.getClearSuid() ||
      args.getDropCapability())
    TRY(file.protection.allowsAdding());
  if (args.getTailCleaned()) file.tailUnclean = false;
  noteWriter(file, ctx.session(), args.getTailCleaned() || extends);
  if (args.getShared()) file.writer = {};
  file.size = std::max(file.size, args.getSize());
  file.allocatedEnd = std::max(file.allocatedEnd, args.getAllocatedEnd());
  if (const auto freed = args.getFreed(); file.allocatedEnd <= freed.getTo())
    file.allocatedEnd = std::min(file.allocatedEnd, freed.getFrom());
  for (auto c : args.getReplaced())
    TRY(replaceBySpare(ctx, file, c.getIndex(), ChunkId(c.getChunk()), c.getWritten()));
  for (auto c : args.getWritten()) TRY(markWritten(ctx, file, c.getIndex(), ChunkId(c.getChunk())));
  file.sparse = file.sparse || args.getSparse();
  uncount(file);
  if (args.getBlocks() != 0) {
    const uint64_t stored = args.getBlocks() - 1;
    file.sparse = stored != file.denseBlocks();
    if (file.sparse) file.blocks = stored;
  }
  if (args.getClearSuid()) {
    clearSuid(file);
    ctx.changed(file);
  }
  if (args.getClearSuid() || args.getDropCapability()) TRY(dropCapability(ctx, file));
  if (args.getBlocks() == 0 || ctx.command().getRules() < kCountKeepsVersionSinceRules)
    ++file.dataVersion;
  ctx.touch(file);
  // The writer has reported the time of the write as ctime. The commit must keep that value, or
  // tar(1) would see a change. Still, ctime advances with every change, and the writer's time is
  // capped at our clock. A commit without a time covers writes that an earlier commit dated.
  if (args.getSetMtime()) {
    // Another holder of a shared lease may have written later, and committed first.
    const bool keepsLater = args.getShared() && file.mtimeNs <= ctx.timeNs();
    file.mtimeNs = keepsLater ? std::max(file.mtimeNs, args.getMtimeNs()) : args.getMtimeNs();
    file.ctimeNs = std::max(file.ctimeNs + 1, std::min(file.mtimeNs, ctx.timeNs()));
  }
  ctx.replyAttr(file);
  return {};
}

}  // namespace cairn::mds::ops
