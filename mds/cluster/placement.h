// Chooses a pool's candidate OSDs, failure domain and number of groups. Pure functions; any thread.
#pragma once

#include <vector>

#include "common/cluster/domains.h"

namespace cairn::mds {

struct Candidate {
  OsdId id;
  uint32_t weight = 0;
  uint32_t domain = 0;  // failure domains are numbered from 0, without gaps
  // If a group may have several members in a rack, each host is a *cell* of its rack. Otherwise a
  // domain is one cell. Cells are numbered like domains.
  uint32_t cell = 0;
};

// Returns the usable OSDs (common/cluster/domains.h), sorted by id.
std::vector<Candidate> candidates(const ClusterMap& map, const Pool& pool);

// Sets the pool's failure domain to the host, if the pool then fits. Otherwise sets it to the OSD.
// With `mayShareHosts`, a host can get several members of a group, but as few as possible.
// Exception: the hosts may be so unequal in size that over a fifth of their space would stay
// unused. The failure domain is then the OSD.
void chooseFailureDomain(const ClusterMap& map, Pool& pool, bool mayShareHosts);
// The first value of kCommandRules with Pool::perDomain.
inline constexpr uint16_t kPerDomainSinceRules = 22;
// The first value of kCommandRules with Pool::ssdCopies.
inline constexpr uint16_t kHybridSinceRules = 23;

// True if some group of the pool has more in-sync members on one host than lowestPerDomain(). This
// happens if a pool gets its data before the cluster has enough hosts. Only pools with the failure
// domain OSD are judged.
bool sharesHostsNeedlessly(const ClusterMap& map, const Pool& pool);

// For a pool that does not fit into the cluster: "needs 3 hosts and has 2: start more ...".
std::string shortageText(const ClusterMap& map, const Pool& pool);
// Returns ", or set per-domain=N" if the pool would fit with that setting; otherwise empty. Do not
// show this hint for a shortage that an outage causes: the setting would stay after the outage.
std::string perDomainHint(const ClusterMap& map, const Pool& pool);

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
