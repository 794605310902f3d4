// When a member of a placement group has failed or is in sync, the primary reports that to the MDS.
// GroupReports turns these reports into groupReport commands. For a failure, it decides whether the
// primary (the *reporter*) or the reported member is at fault. One reactor thread.
//
// The OSD at fault is removed from the group. A wrong choice affects only availability. The data is
// always safe:
//   - A report names an epoch of the group. The report is valid only if the group still has that
//     epoch and the reporter is its primary. An accepted report changes the epoch, so the first of
//     two conflicting reports wins.
//   - If a member lacks a write, the primary acknowledges the write only after that member has left
//     the in-sync list (`osds`). So the remaining members hold every acknowledged write.
//   - The next primary serves only after all OSDs have adopted the epoch that made it primary
//     (OsdMonitor::adopted).
//
// A primary *accuses* a member by reporting it as failed. A group needs Pool.minSize members in
// sync to accept writes. While that many remain, a false accusation is harmless: the accused OSD
// just rejoins. But suppose a network partition cuts the primary off from the other members, while
// the MDS still reaches every OSD. Removing the accused members would stop the group until the
// partition ends, so it is better to remove the primary. If the accused members are dead, however,
// the primary must stay. The primary cannot tell the two cases apart.
//
// So a report that would take the group below minSize waits for a *hearing*: the reporter and the
// accused OSDs must prove that they are alive, by sending two more heartbeats each. Writes wait
// during the hearing, but they would be waiting for the accused members anyway. A hearing ends in
// one of three ways:
//   - The reporter or an accused OSD is dead and is marked down. The group's epoch then changes, so
//     the report is dropped. If the dead OSD is the reporter, the accused members stay.
//   - All are alive, and the reporter is cut off. The reporter is then removed. It counts as cut
//     off if the group has at least two other members, and the reporter has accused all of them in
//     the last few seconds. Both in-sync and joining members count here.
//   - All are alive, and the reporter does not count as cut off. The accused members are then
//     removed. In a group of two, the MDS cannot tell which OSD is cut off. It keeps the primary,
//     so that reads go on and nothing has to move.
// A member always stays if the group needs it for reads (mds/ops/group_report.cc).
//
// A pool of two copies has minSize 1 by default. The primary alone is then enough for writes, so
// its report is accepted without a hearing.
//
// A hearing is kept in memory only. The primary repeats its report until the group's epoch changes,
// so after a restart of the MDS the repeated report starts a new hearing.
#pragma once

#include <map>
#include <vector>

#include "mds/server/osd_monitor.h"

namespace cairn::mds {

class GroupReports {
 public:
  // `env`, `state`, `proposer` and `osds` must outlive this object.
  GroupReports(Env& env, StateMachine& state, Proposer& proposer, OsdMonitor& osds);

  // Handles a report. Each of `changes` says that one member has failed or is in sync. Invalid or
  // stale changes are skipped. Changes that need a hearing are left to decide(); the others are
  // applied before the call completes. Fails only if the command log fails.
  Task<Result<void>> report(OsdId reporter, capnp::List<schema::GroupChange>::Reader changes);
  // Decides each hearing in which all OSDs have proved that they are alive.
  Task<void> decide();
  // Call when this MDS process was paused or got no CPU time for `gap`. That time does not count
  // towards the age of accusations.
  void forgive(Duration gap);

  [[nodiscard]] size_t hearings() const { return hearings_.size(); }

 private:
  using GroupKey = std::pair<PoolId, PgIndex>;
  struct Change {
    GroupKey group;
    MapEpoch epoch;
    OsdId member;
    bool synced = false;
  };
  struct Hearing {
    MapEpoch epoch;
    OsdId reporter;
    std::map<OsdId, uint64_t> heardAt;  // each involved OSD's heartbeat count at the start
  };
  [[nodiscard]] const PlacementGroup* current(const GroupKey& key, MapEpoch epoch) const;
  bool needsHearing(const GroupKey& key, const std::vector<Change>& changes) const;
  void open(const GroupKey& key, OsdId reporter, const std::vector<Change>& changes);
  [[nodiscard]] bool allHeard(const Hearing& hearing) const;
  [[nodiscard]] bool isCutOff(const PlacementGroup& group) const;
  Task<Result<void>> propose(std::vector<Change> changes);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  OsdMonitor& osds_;
  std::map<GroupKey, Hearing> hearings_;
  // The time of the latest accusation, by (reporter, accused member).
  std::map<std::pair<OsdId, OsdId>, TimePoint> accused_;
};

}  // namespace cairn::mds
