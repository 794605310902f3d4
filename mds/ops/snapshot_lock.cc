// Locks a snapshot against removal, or lifts the lock. Locking never shortens a lock, because it
// needs fewer rights than unlocking (mds/server/rights.cc).
//
// Errors: kNotFound.
#include "mds/ops/snapshot_lock.h"

#include <algorithm>

#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<std::vector<Snapshot>> snapshotsNamed(OpContext& ctx, InodeId dir, std::string_view name,
                                             std::string_view file) {
  std::vector<Snapshot> named;
  for (const auto& [number, snapshot] : ctx.state().snapshots.all)
    if (snapshot.isAt(dir, name) && (file.empty() || snapshot.file == file))
      named.push_back(snapshot);
  if (!named.empty()) return named;
  return fail(Errc::kNotFound, "there is no snapshot '" + std::string(name) + "' of this " +
                                   (file.empty() ? "directory" : "file"));
}

int64_t lockEndNs(const OpContext& ctx, uint32_t forSec) {
  const int64_t forNs = Duration(forSec * 1s).count();
  return std::min(ctx.timeNs(), INT64_MAX - forNs) + forNs;
}

Result<void> snapshotLock(OpContext& ctx, schema::SnapshotLock::Reader args) {
  auto named =
      snapshotsNamed(ctx, InodeId(args.getDir()), nameOf(args.getName()), nameOf(args.getFile()));
  TRY(named);
  const int64_t endNs = args.getForSec() == 0 ? INT64_MAX : lockEndNs(ctx, args.getForSec());
  for (Snapshot& snapshot : *named) {
    snapshot.lockedUntilNs = std::max(snapshot.lockedUntilNs, endNs);
    ctx.putSnapshot(snapshot);
  }
  return {};
}

Result<void> snapshotUnlock(OpContext& ctx, schema::SnapshotCreate::Reader args) {
  auto named =
      snapshotsNamed(ctx, InodeId(args.getDir()), nameOf(args.getName()), nameOf(args.getFile()));
  TRY(named);
  for (Snapshot& snapshot : *named) {
    snapshot.lockedUntilNs = 0;
    ctx.putSnapshot(snapshot);
  }
  return {};
}

}  // namespace cairn::mds::ops
