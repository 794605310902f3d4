#include "mds/cluster/placement.h"

#include <algorithm>
#include <bit>
#include <map>
#include <string_view>

namespace cairn::mds {
namespace {

// True if four fifths of the usable weight fit, although each host takes at most `perHost` of every
// pool.width() units.
bool fillsHosts(const ClusterMap& map, const Pool& pool, uint16_t perHost) {
  std::map<std::string_view, uint64_t> weights;
  uint64_t total = 0, fitting = 0;
  for (const auto& [id, osd] : map.osds) {
    if (!isUsable(osd, pool)) continue;
    weights[osd.host] += osd.weight;
    total += osd.weight;
  }
  for (const auto& [host, weight] : weights)
    fitting += std::min(5 * weight * pool.width(), 4 * total * perHost);
  return fitting >= 4 * total * pool.width();
}

}  // namespace

std::vector<Candidate> candidates(const ClusterMap& map, const Pool& pool) {
  const auto numberOf = [](auto& numbers, auto key) {
    return numbers.try_emplace(std::move(key), static_cast<uint32_t>(numbers.size())).first->second;
  };
  std::vector<Candidate> out;
  std::map<std::string, uint32_t> domains;
  std::map<std::pair<uint32_t, std::string_view>, uint32_t> cells;
  for (const auto& [id, osd] : map.osds) {
    if (!isUsable(osd, pool)) continue;
    const uint32_t domain = numberOf(domains, osd.domain(pool.failureDomain));
    const uint32_t cell = pool.perDomain == 1
                              ? domain
                              : numberOf(cells, std::pair(domain, std::string_view(osd.host)));
    out.push_back({id, osd.weight, domain, cell});
  }
  return out;
}

void chooseFailureDomain(const ClusterMap& map, Pool& pool, bool mayShareHosts) {
  const auto perHost = lowestPerDomain(map, pool, schema::FailureDomain::HOST);
  const bool fits =
      perHost && (*perHost == 1 || (mayShareHosts && fillsHosts(map, pool, *perHost)));
  pool.failureDomain = fits ? schema::FailureDomain::HOST : schema::FailureDomain::OSD;
  pool.perDomain = fits ? *perHost : 1;
}

bool sharesHostsNeedlessly(const ClusterMap& map, const Pool& pool) {
  if (pool.failureDomain != schema::FailureDomain::OSD) return false;
  const auto perHost = lowestPerDomain(map, pool, schema::FailureDomain::HOST);
  return perHost && std::ranges::any_of(pool.pgs, [&](const PlacementGroup& group) {
           if (!group.joining.empty()) return false;  // its members are changing
           std::map<std::string_view, size_t> members;
           return std::ranges::any_of(group.osds, [&](OsdId id) {
             const OsdEntry* osd = map.osd(id);
             return osd != nullptr && ++members[osd->host] > *perHost;
           });
         });
}

std::string shortageText(const ClusterMap& map, const Pool& pool) {
  const std::string kind = domainKindName(pool.failureDomain);
  std::string text = "needs " + std::to_string(pool.width()) + " ";
  if (pool.perDomain > 1)
    text += "OSDs, counting at most " + std::to_string(pool.perDomain) + " of each " + kind + ",";
  else
    text += pool.failureDomain == schema::FailureDomain::OSD ? "OSDs" : kind + "s";
  return text + " and has " + std::to_string(possibleWidth(map, pool)) + ": start more cairn-osd";
}

std::string perDomainHint(const ClusterMap& map, const Pool& pool) {
  const auto limit = lowestPerDomain(map, pool, pool.failureDomain);
  return limit > pool.perDomain ? ", or set per-domain=" + std::to_string(limit.value_or(1)) : "";
}

size_t groupBytes(const Pool& pool) {
  constexpr size_t kPgBytes = 40;  // the epoch and four pointers
  constexpr auto words = [](size_t bytes) { return (bytes + 7) / 8 * 8; };
  const size_t lists = 2 * words(pool.width() * sizeof(uint32_t));
  // `complete` and `osds` are disjoint, so they count as one list, plus 8 bytes for rounding. For a
  // replicated pool, the margin between kMaxMapBytes and the message limit covers that.
  return kPgBytes + lists + (pool.erasureCoded() ? words(2 * pool.width()) + 8 : 0);
}

uint32_t choosePgCount(const ClusterMap& map, const Pool& pool) {
  uint64_t wanted = 0;
  for (const Lane& lane : lanesOf(map, pool))
    wanted = std::max(wanted, lane.osds.size() * 100 / std::max<size_t>(lane.members, 1));
  const uint64_t most = std::min<uint64_t>(kMaxPgCount, kMaxPoolBytes / groupBytes(pool));
  return static_cast<uint32_t>(std::clamp<uint64_t>(std::bit_ceil(std::max<uint64_t>(wanted, 1)),
                                                    kMinPgCount, std::bit_floor(most)));
}

bool hasTooFewGroups(const ClusterMap& map, const Pool& pool) {
  constexpr size_t kLeastPerOsd = 10;
  const auto isSparse = [&](const Lane& lane) {
    if (lane.osds.size() <= lane.members) return false;  // each OSD is in every group
    return pool.pgs.size() * lane.members < kLeastPerOsd * lane.osds.size();
  };
  return std::ranges::any_of(lanesOf(map, pool), isSparse) &&
         pool.pgs.size() < choosePgCount(map, pool);
}

}  // namespace cairn::mds
