// Marks a snapshot as removed, which hides it. snapshotPurge then frees the data that only it
// holds, in steps. Without `file`, removes all of DIR/.snap/NAME, including single-file snapshots.
//
// Errors: kNotFound, kPermission (one of the snapshots is locked).
#include "mds/ops/ops.h"
#include "mds/ops/snapshot_lock.h"

namespace cairn::mds::ops {

Result<void> snapshotRemove(OpContext& ctx, schema::SnapshotCreate::Reader args) {
  auto named =
      snapshotsNamed(ctx, InodeId(args.getDir()), nameOf(args.getName()), nameOf(args.getFile()));
  TRY(named);
  for (Snapshot& snapshot : *named) {
    if (snapshot.lockedAt(ctx.timeNs()))
      return fail(Errc::kPermission,
                  "the snapshot '" + snapshot.name + "' is locked; see: cairn snapshot ls");
    snapshot.removed = true;
    ctx.putSnapshot(snapshot);
  }
  return {};
}

}  // namespace cairn::mds::ops
