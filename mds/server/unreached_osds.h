// Tracks OSDs that are up in the cluster map but that clients cannot reach. The cause may be a
// firewall, or a host name that a client's machine cannot resolve. Clients report these OSDs again
// and again in their keepalives, so the MDS keeps the reports in memory only. One reactor thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/cluster/cluster_map.h"
#include "common/cluster/history_event.h"
#include "common/schema/mds.capnp.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class UnreachedOsds {
 public:
  // Records the report in a session's keepalive.
  void heard(SessionId session, capnp::List<schema::UnreachedOsd>::Reader osds, TimePoint now);
  // The session is over.
  void forget(SessionId session) { bySession_.erase(session); }
  // Whether the session lacks an OSD, and began to report that less than `time` ago.
  [[nodiscard]] bool beganWithin(SessionId session, Duration time, TimePoint now) const;
  // An alert for each OSD that is up and that some client cannot reach.
  [[nodiscard]] std::vector<HistoryEvent> problems(const ClusterMap& map,
                                                   const std::vector<SessionInfo>& sessions) const;

 private:
  struct Report {
    TimePoint since;
    std::map<OsdId, std::string> reasons = {};
  };
  std::map<SessionId, Report> bySession_;
};

}  // namespace cairn::mds
