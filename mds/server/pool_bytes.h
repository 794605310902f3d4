// How much data each pool holds. Pure functions; any thread.
#pragma once

#include "common/cluster/activity.h"
#include "common/cluster/cluster_map.h"

namespace cairn::mds {

// Returns the space that each pool takes, without its redundancy. `reports` has the OSDs that are
// up. The result is an estimate in two cases:
//   - Some of the pool's OSDs are down, are joining a group, or run an older release that does not
//     report. The result is then extrapolated from the other OSDs.
//   - None of the pool's OSDs reports. The used space of all OSDs is then split among the pools,
//     according to their numbers of `chunks` and their redundancy.
std::map<PoolId, uint64_t> poolBytes(const ClusterMap& map,
                                     const std::map<PoolId, uint64_t>& chunks,
                                     const std::map<OsdId, Activity>& reports);

}  // namespace cairn::mds
