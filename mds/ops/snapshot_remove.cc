// Marks a snapshot as removed, which hides it. snapshotPurge then frees the data that only it
// holds, in steps. Without `file`, removes all of DIR/.snap/NAME, including single-file snapshots.
//
// Errors: kNotFound.
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> snapshotRemove(OpContext& ctx, schema::SnapshotCreate::Reader args) {
  const auto name = nameOf(args.getName()), file = nameOf(args.getFile());
  bool found = false;
  for (const auto& [number, snapshot] : ctx.state().snapshots.all) {
    if (!snapshot.isAt(InodeId(args.getDir()), name) || (!file.empty() && snapshot.file != file))
      continue;
    Snapshot gone = snapshot;
    gone.removed = true;
    ctx.putSnapshot(gone);
    found = true;
  }
  if (found) return {};
  return fail(Errc::kNotFound, "there is no snapshot '" + std::string(name) + "' of this " +
                                   (file.empty() ? "directory" : "file"));
}

}  // namespace cairn::mds::ops
