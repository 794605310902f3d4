// Changes a directory's trash setting. If the bin is turned off or unset, its entries stay for the
// time that was set last.
//
// Errors: kStale, kNotDirectory, kInvalid (a view), kNotFound (also: there is nothing to unset).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> trashSet(OpContext& ctx, schema::TrashSet::Reader args) {
  using enum TrashBin::Setting;
  auto dir = ctx.directory(InodeId(args.getDir()));
  TRY(dir);
  TrashBin& bin = ctx.changeBin((*dir)->ino);
  if (args.getUnset()) {
    if (bin.setting == kUnset)
      return fail(Errc::kNotFound, "it has no trash setting of its own; see: cairn trash status");
    bin.setting = kUnset;
  } else if (args.getKeepSec() == 0) {
    bin.setting = kOff;
  } else {
    if ((*dir)->view) return fail(Errc::kInvalid, "a view has no trash; take snapshots of it");
    bin.setting = kOn;
    bin.keepSec = args.getKeepSec();
    bin.maxBytes = args.getMaxBytes();
  }
  return {};
}

}  // namespace cairn::mds::ops
