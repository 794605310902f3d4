// A snapshot's name goes, and nothing of it is shown any more. What only it kept is freed by
// snapshotPurge, in steps. Without `file` all of DIR/.snap/NAME goes, also snapshots of single
// files.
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
