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

// Returns the *usable* OSDs, sorted by id. An OSD is usable if it may store the pool's data: it is
// marked `in`, has a device class that the pool accepts, and has a weight above 0. It need not be
// up. If the pool's failure domain is the host, all OSDs without a host name count as one domain.
// If the failure domain is the rack, all OSDs without a rack name count as one domain.
std::vector<Candidate> candidates(const ClusterMap& map, const Pool& pool);

// Number of failure domains that contain a usable OSD. A placement group needs pool.width()
// domains, one for each member.
size_t usableDomains(const ClusterMap& map, const Pool& pool);

// Returns FailureDomain::HOST if `map` has enough hosts to put each member of a group on a
// different host. Otherwise returns FailureDomain::OSD.
schema::FailureDomain chooseFailureDomain(const ClusterMap& map, const Pool& pool);

// True if some group of the pool has two in-sync members on one host, although FailureDomain::HOST
// would avoid that. This happens if a pool gets its data before the cluster has enough hosts.
bool sharesHostsNeedlessly(const ClusterMap& map, const Pool& pool);

// Number of groups for a new pool: a power of two in [128, 8192], chosen so that each OSD holds
// about 100 groups. The number is fixed for the pool's life. With the minimum of 128, a small
// cluster can grow to about 40 OSDs and still spread its data evenly.
// The number is also limited so that the pool's groups take at most kMaxPoolBytes of the cluster
// map. The reason is that the whole map is sent in one message of at most 1 MiB. This limit allows,
// for example, 8192 groups of four members, or 2048 groups of a 16+4 erasure code.
uint32_t choosePgCount(const ClusterMap& map, const Pool& pool);
inline constexpr uint32_t kMinPgCount = 128;
inline constexpr uint32_t kMaxPgCount = 8192;
inline constexpr size_t kMaxPoolBytes = 576 << 10;
// True if the pool's OSDs hold fewer than 10 of its groups on average, and a new pool would get
// more groups. One group more or less then changes an OSD's share by over 10 %.
bool hasTooFewGroups(const ClusterMap& map, const Pool& pool);
// Size of one group in the map message, assuming pool.width() in-sync members plus pool.width()
// joining members.
size_t groupBytes(const Pool& pool);

}  // namespace cairn::mds
