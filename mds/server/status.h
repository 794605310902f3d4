// Computes the output of `cairn status` and statfs(2). Pure functions; any thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/cluster/history_event.h"
#include "mds/server/osd_monitor.h"
#include "mds/server/unfit_osds.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

struct Health {
  std::string text;                   // ok | degraded | unavailable
  std::vector<std::string> problems;  // one sentence each: problem, cause, remedy
  std::vector<HistoryEvent> alerts;   // for mds/history; the first of each topic counts
  // The alerts that this leader can neither confirm nor rule out yet.
  std::vector<HistoryEvent::Topic> undecided = {};

  // Adds a problem and its alert. Does nothing if the text is empty.
  void add(HistoryEvent problem);
};

// `downFor`: how long an OSD has been down.
Health judge(const ClusterMap& map, const std::function<Duration(OsdId)>& downFor,
             uint64_t garbageChunks, const std::map<OsdId, UnfitOsds::Unfit>& unfit = {});

// Returns an alert for each disk on which damage was found in the last 24 hours.
std::vector<HistoryEvent> judgeDisks(const ClusterMap& map,
                                     const std::map<OsdId, DiskDamage>& disks, WallNs now);

// Returns an alert for each pool that is nearly full.
std::vector<HistoryEvent> judgePoolSpace(const ClusterMap& map);

// Returns one sentence for each set of OSDs whose maintenance ends at the same time.
std::vector<std::string> judgeMaintenance(const ClusterMap& map, WallNs now);

// Returns one sentence for each pool that would be safer with the host as its failure domain,
// and for each hybrid pool that lacks OSDs of one class.
std::vector<std::string> judgeDomains(const ClusterMap& map);

// Returns one sentence for each pool that has too few groups for its OSDs.
std::vector<std::string> judgeGroupCounts(const ClusterMap& map);

// Why data cannot be stored in the pool yet; empty if it can.
std::string whyNotPlaced(const ClusterMap& map, const Pool* pool);

}  // namespace cairn::mds
