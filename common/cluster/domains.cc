#include "common/cluster/domains.h"

#include <algorithm>
#include <bitset>
#include <functional>
#include <numeric>

#include "common/cluster/health.h"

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

std::vector<Lane> lanesOf(const ClusterMap& map, const Pool& pool) {
  std::vector<Lane> lanes = {{{}, pool.ssdCopies}, {{}, pool.width() - pool.ssdCopies}};
  for (const auto& [id, osd] : map.osds)
    if (serves(osd, pool))
      lanes[pool.ssdCopies != 0 && osd.deviceClass == schema::DeviceClass::SSD ? 0 : 1]
          .osds.push_back(&osd);
  std::erase_if(lanes, [](const Lane& lane) { return lane.osds.empty(); });
  if (lanes.size() == 1) lanes.front().members = pool.width();
  return lanes;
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

std::string classShortageText(const Pool& pool) {
  const size_t hdds = pool.width() - pool.ssdCopies;
  std::string text = "needs " + std::to_string(pool.ssdCopies) +
                     (pool.ssdCopies == 1 ? " SSD" : " SSDs") + " and " + std::to_string(hdds) +
                     (hdds == 1 ? " hard disk" : " hard disks");
  if (pool.failureDomain != schema::FailureDomain::OSD)
    text += ", with at most " + std::to_string(pool.perDomain) + " of them in each " +
            domainKindName(pool.failureDomain);
  return text + ": add OSDs, or change ssd-copies";
}

std::string wrongClassesText(const ClusterMap& map, const Pool& pool) {
  if (pool.ssdCopies == 0 || map.rebalancePaused) return {};
  const auto isSsd = [&](OsdId id) {
    const OsdEntry* osd = map.osd(id);
    return osd != nullptr && osd->deviceClass == schema::DeviceClass::SSD;
  };
  const bool allWrong = std::ranges::all_of(pool.pgs, [&](const PlacementGroup& group) {
    return group.osds.size() == pool.width() && group.joining.empty() &&
           std::ranges::count_if(group.osds, isSsd) != pool.ssdCopies;
  });
  if (!allWrong) return {};
  return "pool " + pool.name + " keeps copies in the wrong class, because it " +
         classShortageText(pool);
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
