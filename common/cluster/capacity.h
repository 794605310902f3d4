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
// True if less than 1 % of the OSD's usable space is free. New data for such an OSD may be refused
// (ENOSPC).
bool isFull(const OsdEntry& osd);

// `bytesFree` is the user data that the pool can take before any of its OSDs is full. Chunks go to
// groups at random, so an OSD may get more than its share; `bytesFree` is reduced to allow for it.
// `bytesTotal` is bytesFree + dataBytes(used), where `used` is the raw space in use on all OSDs on
// which the pool may store data.
Capacity capacity(const ClusterMap& map, const Pool& pool);

}  // namespace cairn
