// Derives the state of placement groups from a cluster map, for both the MDS and the tools. Pure
// functions; any thread.
#pragma once

#include "common/cluster/cluster_map.h"

namespace cairn {

// True if the pool may store data on the OSD: the OSD is marked in, and the pool accepts the OSD's
// device class.
bool serves(const OsdEntry& osd, const Pool& pool);

// Ordered from good to bad. If several states apply to a group, the group has the worst of them.
enum class PgState : uint8_t {
  kClean,       // all copies (or shards) are in sync, and no OSD is joining
  kRecovering,  // all copies are in sync, and data is moving to joining OSDs
  kDegraded,    // some copies are not in sync; reads and writes continue
  // Writes wait: the group has no members yet, its primary is down, or too few members are in sync.
  kUnavailable,
};

PgState pgState(const ClusterMap& map, const Pool& pool, const PlacementGroup& pg);

struct PgCounts {
  uint32_t clean = 0, recovering = 0, degraded = 0, unavailable = 0;
};
PgCounts countPgs(const ClusterMap& map, const Pool& pool);

}  // namespace cairn
