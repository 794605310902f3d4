// Takes a snapshot of a directory tree or of one file as of this command, by writing one record.
// The server has ensured that clients committed all their writes (mds/server/snapshots.cc).
//
// Errors: kStale, kNotDirectory, kNotFound (the directory was removed; a scheduled one has no
// schedule; the name does not lead to the file), kExists, kNoSpace (too many snapshots), and those
// of a name (make.cc).
#include "mds/ops/snapshot_create.h"

#include <set>

#include "mds/ops/limits.h"
#include "mds/ops/ops.h"
#include "mds/ops/snapshot_lock.h"
#include "mds/state/versions.h"

namespace cairn::mds::ops {

Result<void> checkNameFree(const Snapshot& existing, InodeId dir, std::string_view file,
                           std::string_view name) {
  if (!existing.isAt(dir, name) || (existing.isOfFile() && !file.empty() && existing.file != file))
    return {};
  const std::string of = existing.isOfFile() ? "the file '" + existing.file + "'" : "the directory";
  return fail(Errc::kExists,
              of + " has a snapshot '" + existing.name + "' already; choose another name");
}

Result<void> snapshotCreate(OpContext& ctx, schema::SnapshotCreate::Reader args) {
  const auto name = nameOf(args.getName()), file = nameOf(args.getFile());
  TRY(checkName(name));
  const InodeId dir(args.getDir());
  TRY(ctx.directory(dir));
  const Snapshots& there = ctx.state().snapshots;
  std::set<uint32_t> views;
  for (const auto& [number, snapshot] : there.all) {
    TRY(checkNameFree(snapshot, dir, file, name));
    views.insert(snapshot.view);
  }
  if (views.size() >= kMaxSnapshots)
    return fail(Errc::kNoSpace,
                "there are " + std::to_string(kMaxSnapshots) + " snapshots: remove some first");
  Snapshot made{.number = there.last + 1,
                .source = dir,
                .timeNs = ctx.timeNs(),
                .bound = ctx.counters().nextChunk,
                .scheduled = args.getScheduled(),
                .name = std::string(name)};
  if (!file.empty()) {
    auto entry = ctx.state().dentry(dir, file);
    TRY(entry);
    if (!*entry || (*entry)->ino.value != args.getFileIno())
      return fail(Errc::kNotFound, "the file was removed or replaced meanwhile; try again");
    TRY(ctx.regularFile((*entry)->ino));
    made.source = (*entry)->ino;
    made.fileDir = dir;
    made.file = file;
  }
  // Use the view that has been free longest: clients may still cache inodes of a removed snapshot.
  made.view = static_cast<uint32_t>((made.number - 1) % (kListView - 1)) + 1;
  while (views.contains(made.view)) made.view = made.view % (kListView - 1) + 1;
  if (made.scheduled) {
    const auto schedule = ctx.state().schedules.find(dir);
    if (schedule == ctx.state().schedules.end()) return fail(Errc::kNotFound);
    Schedule done = schedule->second;
    done.lastNs = ctx.timeNs();
    if (done.lockSec != 0) made.lockedUntilNs = lockEndNs(ctx, done.lockSec);
    ctx.putSchedule(dir, done);
  }
  ctx.putSnapshot(made);
  ctx.reply().setId(made.number);
  return {};
}

}  // namespace cairn::mds::ops
