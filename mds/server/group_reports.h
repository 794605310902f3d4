// Turns primaries' reports about their members into groupReport commands, and decides whether the
// reporter or the reported member is at fault. One reactor thread.
//
// Accepting a report is always safe. A report names an epoch. It is valid only while the group has
// that epoch, and only if it comes from the primary of that epoch. Each valid report changes the
// epoch, so the first of two conflicting reports wins. A primary acknowledges a write that a member
// lacks only after that member has left `osds`. So the remaining members hold every acknowledged
// write, whether the primary stays or leaves. The next primary serves only after all OSDs have
// adopted the epoch that made it primary (OsdMonitor::adopted). The decision thus affects only
// availability, not the data.
//
// A primary *accuses* a member by reporting it as failed. A false accusation is harmless while
// Pool.minSize members remain: the accused OSD rejoins. But suppose the primary cannot reach the
// other members, although they reach each other and the MDS reaches every member. Removing the
// accused members would stop the group for as long as the network partition lasts, so it is better
// to remove the primary.
//   - The primary cannot tell a partition from two machines dying together. If they are dead, the
//     primary may be the only member left and must not be removed. So a report that would take the
//     group below minSize waits for a *hearing*: the reporter and each accused OSD must send two
//     more heartbeats, which proves that they are alive. A dead OSD is marked down instead, which
//     changes the epoch and ends the hearing. Thus the accused members stay if the reporter dies
//     just after sending its report. Writes wait during the hearing, as they would without the
//     report.
//   - If all are alive, the reporter is removed on two conditions. First, at least two other
//     members are up (in sync or joining). Second, the reporter has accused all of them in the last
//     few seconds. Otherwise the accused members are removed. With only one other member, either of
//     the two may be the one that is cut off. The primary then stays, because it at least serves
//     reads and nothing has to move.
// A member is never removed if the group could not be read without it (group_report.cc).
//
// A pool of two copies has minSize 1 by default. The primary alone is then enough, so its report is
// accepted without a hearing.
//
// A hearing is kept in memory only: the primary repeats its report until the group's epoch changes.
#pragma once

#include <map>
#include <vector>

#include "mds/server/osd_monitor.h"

namespace cairn::mds {

class GroupReports {
 public:
  // `env`, `state`, `proposer` and `osds` must outlive this object.
  GroupReports(Env& env, StateMachine& state, Proposer& proposer, OsdMonitor& osds);

  // Handles a report. On completion, changes that need no hearing are applied; the rest follow
  // later. Skips invalid or stale changes. Fails only if the log fails.
  Task<Result<void>> report(OsdId reporter, capnp::List<schema::GroupChange>::Reader changes);
  // Decides the hearings that are due.
  Task<void> decide();
  // The server was paused for `gap`; accusations do not age during that time.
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
