// Marks the tail as untrusted. Used when a file that is not being written has data past its end,
// and its last writer does not know: that writer would expose the data by extending the file.
// Afterwards every session zeroes the tail before extending (Inode::tailUncleanFor). Applies only
// if the size is unchanged.
//
// Errors: kStale, kIsDirectory, kInvalid (not a file).
#include "mds/ops/attributes.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> tailDoubted(OpContext& ctx, schema::TailCleaned::Reader args) {
  auto found = ctx.regularFile(InodeId(args.getIno()));
  TRY(found);
  Inode& file = **found;
  if (file.size == args.getSize()) {
    file.writer = {};
    ctx.touch(file);  // no readable data changed, so times stay
  }
  ctx.replyAttr(file);
  return {};
}

}  // namespace cairn::mds::ops
