// Chooses a pool's candidate OSDs, failure domain and number of groups. Pure functions; any thread.
#pragma once

#include <vector>

#include "common/cluster/cluster_map.h"

namespace cairn::mds {

struct Candidate {
  OsdId id;
  uint32_t weight = 0;
  uint32_t domain = 0;  // failure domains are numbered from 0, without gaps
};

// The *usable* OSDs, which may store the pool's data, sorted by id. They are `in` (up or down),
// have the pool's class, and have a weight above 0. If the pool's failure domain is the host (or
// rack), OSDs without a host (or rack) share one unnamed domain.
std::vector<Candidate> candidates(const ClusterMap& map, const Pool& pool);

// Number of failure domains with a usable OSD. Placing all members of a group takes pool.width() of
// them.
size_t usableDomains(const ClusterMap& map, const Pool& pool);

// Returns the failure domain HOST if `map` has enough hosts to put each member of a group on a
// different one. Otherwise returns the failure domain OSD.
schema::FailureDomain chooseFailureDomain(const ClusterMap& map, const Pool& pool);

// Number of groups for a new pool: a power of two in [128, 8192], chosen so that each OSD holds
// about 100 groups. The number is fixed for the pool's life. The minimum lets a small cluster grow
// to about 40 OSDs with an even spread. The whole map is sent in one message of at most 1 MiB, so a
// pool may take at most kMaxPoolBytes: for example, 8192 groups of four members, or 2048 groups of
// a 16+4 code.
uint32_t choosePgCount(const ClusterMap& map, const Pool& pool);
inline constexpr uint32_t kMinPgCount = 128;
inline constexpr uint32_t kMaxPgCount = 8192;
inline constexpr size_t kMaxPoolBytes = 576 << 10;
// Size of one group in the map message, assuming as many joining as in-sync members.
size_t groupBytes(const Pool& pool);

}  // namespace cairn::mds
