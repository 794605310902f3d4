// Sets when snapshots of a directory are taken and how long they are kept, or (everySec 0) ends it.
//
// Errors: kStale, kNotDirectory, kNotFound (the directory was removed; there is no schedule to
// end), kInvalid (too many snapshots would be locked).
#include "mds/ops/limits.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

// The first value of kCommandRules with which a new schedule leaves older snapshots alone.
constexpr uint32_t kSchedulesStartAfreshSinceRules = 37;

Result<void> snapshotSchedule(OpContext& ctx, schema::SnapshotSchedule::Reader args) {
  const InodeId dir(args.getDir());
  const auto& all = ctx.state().schedules;
  const auto old = all.find(dir);
  if (args.getEverySec() == 0 && old == all.end())
    return fail(Errc::kNotFound, "the directory has no schedule");
  if (args.getEverySec() != 0) TRY(ctx.directory(dir));
  Schedule schedule = old == all.end() ? Schedule() : old->second;
  schedule.everySec = args.getEverySec();
  schedule.keep = textOf(args.getKeep());
  if (args.getSetLock()) schedule.lockSec = args.getLockSec();
  constexpr size_t kMostLocked = kMaxSnapshots / 4;
  if (schedule.everySec != 0 && schedule.lockSec / schedule.everySec > kMostLocked)
    return fail(Errc::kInvalid, "this schedule would keep more than " +
                                    std::to_string(kMostLocked) +
                                    " snapshots locked; shorten --lock, or lengthen --every");
  // The snapshots of an ended schedule may have been taken for a longer retention.
  if (old == all.end() && ctx.command().getRules() >= kSchedulesStartAfreshSinceRules) {
    std::vector<Snapshot> earlier;
    for (const auto& [number, snapshot] : ctx.state().snapshots.all)
      if (snapshot.source == dir && snapshot.scheduled && !snapshot.removed)
        earlier.push_back(snapshot);
    for (Snapshot& snapshot : earlier) {
      snapshot.scheduled = false;
      ctx.putSnapshot(snapshot);
    }
  }
  ctx.putSchedule(dir, schedule);
  return {};
}

}  // namespace cairn::mds::ops
