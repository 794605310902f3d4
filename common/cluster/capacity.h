// The usable capacity of a pool, for both statfs(2) and `cairn df`. Pure functions; any thread.
#pragma once

#include "common/cluster/cluster_map.h"

namespace cairn {

struct Capacity {
  uint64_t bytesTotal = 0, bytesFree = 0;
};

// Converts the raw bytes that OSDs store for the pool to bytes of user data.
uint64_t dataBytes(uint64_t raw, const Pool& pool);

// The bytes that are free for new data on the OSD.
uint64_t roomOn(const OsdEntry& osd);
// True if new data for the OSD may be refused (ENOSPC), because less than 1 % of its usable space
// is free.
bool isFull(const OsdEntry& osd);

// The space on the pool's eligible OSDs, divided by its redundancy. Data is spread evenly over the
// placement groups, so the pool is full as soon as one OSD is full. The free space is therefore at
// most an OSD's room divided by its share of the pool's data. This limit applies only to OSDs that
// are over 80 % full or have too many groups for their size.
Capacity capacity(const ClusterMap& map, const Pool& pool);

}  // namespace cairn
