// Tracks OSDs that report their disk as unfit, and decides which may *rest* (stop serving). An OSD
// may rest if each of its groups can accept writes without it. Otherwise it keeps serving, because
// slow service is better than none.
//
// An OSD that should rest gets no new lease. Once it reports that it holds no lease, it is marked
// down (OsdMonitor::resigned). It keeps sending heartbeats. When its disk is fit again, or a group
// needs it, a heartbeat reply grants it a lease and it serves again.
//
// In memory only, because heartbeats repeat the reports. One reactor thread.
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
    // The inputs of `rests`: the map epoch, and the other resting OSDs. `rests` is recomputed only
    // if they change, because the computation scans all groups of the OSD and heartbeats are
    // frequent.
    MapEpoch epoch;
    std::vector<OsdId> beside;
  };
  // StateMachine::groupsOf.
  using GroupsOf = std::function<std::vector<std::pair<PoolId, PgIndex>>(OsdId)>;
  explicit UnfitOsds(GroupsOf groupsOf) : groupsOf_(std::move(groupsOf)) {}

  // Records the disk report of an OSD that is in `map`. An empty `why` means that the disk is fit.
  // True if the OSD should rest.
  bool heard(const ClusterMap& map, OsdId id, std::string why, TimePoint now);

  // The unfit OSDs whose latest report came at or after `then`. This leaves out dead OSDs, which
  // stop reporting.
  [[nodiscard]] std::map<OsdId, Unfit> since(TimePoint then) const;

 private:
  [[nodiscard]] bool canDoWithout(const ClusterMap& map, OsdId id,
                                  const std::vector<OsdId>& resting) const;
  const GroupsOf groupsOf_;
  std::map<OsdId, Unfit> unfit_;
};

}  // namespace cairn::mds
