// The usable capacity of a pool, for both statfs(2) and `cairn df`. Pure functions; any thread.
#pragma once

#include "common/cluster/cluster_map.h"

namespace cairn {

struct Capacity {
  uint64_t bytesTotal = 0, bytesFree = 0;
};

// Converts the raw bytes that OSDs store for the pool to bytes of user data.
uint64_t dataBytes(uint64_t raw, const Pool& pool);

// Room for new data on an OSD.
uint64_t roomOn(const OsdEntry& osd);
// True if new data that belongs on the OSD may be refused (ENOSPC): less than a hundredth is left.
bool isFull(const OsdEntry& osd);

// The space on the pool's eligible OSDs, divided by its redundancy. Data is spread evenly over the
// placement groups, so the pool is full when its first OSD is. Each OSD therefore limits the free
// space to its own room divided by its share of the groups.
Capacity capacity(const ClusterMap& map, const Pool& pool);

}  // namespace cairn
