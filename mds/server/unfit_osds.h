// Tracks OSDs that report their disk as *unfit*, which means that the disk stalls. Decides which of
// these OSDs may *rest* (stop serving). An OSD may rest if each of its groups can accept writes
// without it. Otherwise the OSD keeps serving, because slow service is better than none.
//
// An OSD that should rest gets no new lease. Once it reports that it holds no lease, it is marked
// down (OsdMonitor::resigned). A resting OSD keeps sending heartbeats. When its disk is fit again,
// or when a group needs the OSD, a heartbeat reply grants a lease. The OSD then serves again.
//
// The reports are kept in memory only, because every heartbeat repeats them. One reactor thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/cluster/cluster_map.h"

namespace cairn::mds {

class UnfitOsds {
 public:
  struct Unfit {
    std::string why;
    bool rests = false;
    TimePoint last;  // latest report
    // `rests` was computed for the map of `epoch`, while the OSDs in `beside` were resting. It is
    // recomputed only if the epoch or the set of other resting OSDs changes. The computation scans
    // all groups of the OSD, which is too costly for every heartbeat.
    MapEpoch epoch;
    std::vector<OsdId> beside;
  };
  // Returns the placement groups of an OSD (StateMachine::groupsOf).
  using GroupsOf = std::function<std::vector<std::pair<PoolId, PgIndex>>(OsdId)>;
  explicit UnfitOsds(GroupsOf groupsOf) : groupsOf_(std::move(groupsOf)) {}

  // Records the disk report of an OSD that is in `map`. An empty `why` means that the disk is fit.
  // True if the OSD should rest.
  bool heard(const ClusterMap& map, OsdId id, std::string why, TimePoint now);

  // The unfit OSDs whose latest report came at or after `then`. Dead OSDs stop reporting, so a
  // recent `then` leaves them out.
  [[nodiscard]] std::map<OsdId, Unfit> since(TimePoint then) const;

 private:
  [[nodiscard]] bool canDoWithout(const ClusterMap& map, OsdId id,
                                  const std::vector<OsdId>& resting) const;
  const GroupsOf groupsOf_;
  std::map<OsdId, Unfit> unfit_;
};

}  // namespace cairn::mds
