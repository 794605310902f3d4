// A client has zeroed the file's last chunk past the end of the file. This discards later chunks,
// which another writer may have filled before it expired. The client holds the write lease, so no
// other client caches them. Applies only if the size is unchanged, because another truncation would
// leave a different tail.
//
// Errors: kStale, kIsDirectory, kInvalid (not a file).
#include "mds/ops/attributes.h"
#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> tailCleaned(OpContext& ctx, schema::TailCleaned::Reader args) {
  auto found = ctx.regularFile(InodeId(args.getIno()));
  TRY(found);
  Inode& file = **found;
  if (file.tailUncleanFor(ctx.session()) && file.size == args.getSize()) {
    if (file.writer != ctx.session())
      TRY(discardFrom(ctx, file,
                      static_cast<uint32_t>(roundUp(file.size, kChunkSize) / kChunkSize)));
    file.tailUnclean = false;
    file.allocatedEnd = 0;
    uncount(file);
    noteWriter(file, ctx.session(), true);
    ctx.touch(file);  // no readable data changed, so times stay
  }
  ctx.replyAttr(file);
  return {};
}

}  // namespace cairn::mds::ops
