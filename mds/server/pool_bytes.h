// How much data each pool holds. Pure functions; any thread.
#pragma once

#include "common/cluster/activity.h"
#include "common/cluster/cluster_map.h"

namespace cairn::mds {

// Returns the space that each pool takes, without its redundancy. `reports` has the OSDs that are
// up. The result is an estimate in two cases:
//   - Some members are down, joining or too old to report. The others then count as a sample.
//   - No member reports. The used space of all OSDs is then divided by the pools' `chunks`.
std::map<PoolId, uint64_t> poolBytes(const ClusterMap& map,
                                     const std::map<PoolId, uint64_t>& chunks,
                                     const std::map<OsdId, Activity>& reports);

}  // namespace cairn::mds
