// The usable capacity of a pool, for both statfs(2) and `cairn df`. Pure functions; any thread.
#pragma once

#include "common/cluster/cluster_map.h"

namespace cairn {

struct Capacity {
  uint64_t bytesTotal = 0, bytesFree = 0;
};

// Converts raw bytes on the pool's OSDs to bytes of user data. For example, 6 raw bytes hold 2
// bytes of user data in a pool with 3 copies, and 4 bytes in a 4+2 pool.
uint64_t dataBytes(uint64_t raw, const Pool& pool);

// The mean size of one copy or shard of a group, if the pool holds `bytes` of user data.
uint64_t memberBytes(uint64_t bytes, const Pool& pool);

// The bytes that are free for new data on the OSD.
uint64_t roomOn(const OsdEntry& osd);
// roomOn() as a part of the OSD's usable space, from 0 to 1.
double freePart(const OsdEntry& osd);
// True if less than 1 % of the OSD's usable space is free. New data for such an OSD may be refused
// (ENOSPC).
bool isFull(const OsdEntry& osd);
// False if the OSD's free space is below a threshold. The remaining space is for clients, so data
// then moves to the OSD only to restore redundancy. The threshold is 1.25 % of the OSD's size or
// 512 MiB, whichever is more, but at most an eighth of its size.
bool hasRoomForMoves(const OsdEntry& osd);

// `bytesFree` is the amount of user data that the pool can still take before one of its OSDs is
// full. Chunks go to placement groups at random, so an OSD may get more than its average share and
// fill up early. `bytesFree` is reduced by a safety margin for this effect. It is 0 if the pool
// has too few OSDs to accept writes.
// `bytesTotal` is bytesFree + dataBytes(used). Here `used` is the raw space in use, summed over all
// OSDs that the pool may use for its data. In a hybrid pool, only the class that will be full
// first counts, with its own number of copies.
Capacity capacity(const ClusterMap& map, const Pool& pool);

// For each member or joiner of the pool's groups, the fraction of the groups that it is in.
std::map<OsdId, double> groupShares(const Pool& pool);

}  // namespace cairn
