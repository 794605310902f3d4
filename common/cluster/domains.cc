#include "common/cluster/domains.h"

#include <algorithm>
#include <bitset>
#include <functional>
#include <numeric>

namespace cairn {
namespace {

size_t widthUnderLimit(const ClusterMap& map, const Pool& pool, schema::FailureDomain kind,
                       size_t perDomain) {
  std::map<std::string, size_t> osds;
  size_t width = 0;
  for (const auto& [id, osd] : map.osds)
    if (isUsable(osd, pool) && ++osds[osd.domain(kind)] <= perDomain) ++width;
  return width;
}

// The group's number of members in each of its domains, the largest first. `domains` has the OSDs
// that are up.
std::vector<size_t> membersByDomain(const std::map<OsdId, size_t>& domains, const Pool& pool,
                                    const PlacementGroup& group) {
  std::map<size_t, size_t> members;
  std::bitset<256> shards;
  for (OsdId id : group.osds) {
    const auto domain = domains.find(id);
    if (domain == domains.end() || (pool.erasureCoded() && shards[group.shardOf(id)])) continue;
    shards.set(group.shardOf(id));
    ++members[domain->second];
  }
  std::vector<size_t> counts;
  counts.reserve(members.size());
  for (const auto& [domain, count] : members) counts.push_back(count);
  std::ranges::sort(counts, std::greater{});
  return counts;
}

size_t failuresThatLeave(const std::vector<size_t>& counts, size_t members) {
  size_t left = std::reduce(counts.begin(), counts.end()), failed = 0;
  while (failed < counts.size() && left - counts[failed] >= members) left -= counts[failed++];
  return failed;
}

}  // namespace

bool isUsable(const OsdEntry& osd, const Pool& pool) {
  return osd.in && osd.weight > 0 && pool.acceptsClassOf(osd);
}

size_t possibleWidth(const ClusterMap& map, const Pool& pool) {
  return widthUnderLimit(map, pool, pool.failureDomain, pool.perDomain);
}

std::optional<uint16_t> lowestPerDomain(const ClusterMap& map, const Pool& pool,
                                        schema::FailureDomain kind) {
  for (size_t limit = 1; limit <= std::max<size_t>(pool.spare(), 1); ++limit)
    if (widthUnderLimit(map, pool, kind, limit) >= pool.width())
      return static_cast<uint16_t>(limit);
  return std::nullopt;
}

Tolerance toleranceOf(const ClusterMap& map, const Pool& pool, schema::FailureDomain kind) {
  std::map<std::string, size_t> numbers;
  std::map<OsdId, size_t> domains;
  for (const auto& [id, osd] : map.osds)
    if (osd.up) domains[id] = numbers.try_emplace(osd.domain(kind), numbers.size()).first->second;
  Tolerance least{pool.spare(), pool.spare()};
  for (const PlacementGroup& group : pool.pgs) {
    const std::vector<size_t> counts = membersByDomain(domains, pool, group);
    least.withoutLoss = std::min(least.withoutLoss, failuresThatLeave(counts, pool.needed()));
    least.withoutStall = std::min(least.withoutStall, failuresThatLeave(counts, pool.minSize));
  }
  return least;
}

}  // namespace cairn
