// Chooses a pool's candidate OSDs, failure domain and number of groups. Pure functions; any thread.
#pragma once

#include <vector>

#include "common/cluster/cluster_map.h"

namespace cairn::mds {

struct Candidate {
  OsdId id;
  uint32_t weight = 0;
  uint32_t domain = 0;  // from 0, without gaps
};

// The OSDs that may store the pool's data, by id: those that are `in` (up or not), have its class
// and a weight above 0. OSDs without a host (or rack) share one unnamed domain.
std::vector<Candidate> candidates(const ClusterMap& map, const Pool& pool);

// Number of failure domains with a usable OSD. Full targets need at least pool.width().
size_t usableDomains(const ClusterMap& map, const Pool& pool);

// Host if the pool could be placed over distinct hosts now, otherwise OSD.
schema::FailureDomain chooseFailureDomain(const ClusterMap& map, const Pool& pool);

// Number of groups for a new pool: a power of two in [128, 8192], about 100 copies per OSD. It is
// fixed for the pool's life, so small clusters get room to grow to about 40 OSDs with an even
// spread. The whole map is sent in one message of at most 1 MiB, so a pool may take at most
// kMaxPoolBytes: 8192 groups of four, 2048 of 16+4.
uint32_t choosePgCount(const ClusterMap& map, const Pool& pool);
inline constexpr uint32_t kMinPgCount = 128;
inline constexpr uint32_t kMaxPgCount = 8192;
inline constexpr size_t kMaxPoolBytes = 576 << 10;
// Size of one group in the map message, assuming as many joining as in-sync members.
size_t groupBytes(const Pool& pool);

}  // namespace cairn::mds
