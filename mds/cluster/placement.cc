#include "mds/cluster/placement.h"

#include <algorithm>
#include <bit>
#include <set>
#include <string_view>

namespace cairn::mds {
namespace {

bool usable(const OsdEntry& osd, const Pool& pool) {
  return osd.in && osd.weight > 0 && pool.acceptsClassOf(osd);
}

// The name of the OSD's rack or host. Not used if each OSD is its own domain.
std::string_view domainName(const OsdEntry& osd, schema::FailureDomain domain) {
  return domain == schema::FailureDomain::RACK ? osd.rack : osd.host;
}

}  // namespace

std::vector<Candidate> candidates(const ClusterMap& map, const Pool& pool) {
  std::vector<Candidate> out;
  std::map<std::string_view, uint32_t> names;
  for (const auto& [id, osd] : map.osds) {
    if (!usable(osd, pool)) continue;
    auto domain = static_cast<uint32_t>(out.size());
    if (pool.failureDomain != schema::FailureDomain::OSD)
      domain =
          names.emplace(domainName(osd, pool.failureDomain), static_cast<uint32_t>(names.size()))
              .first->second;
    out.push_back({id, osd.weight, domain});
  }
  return out;
}

size_t usableDomains(const ClusterMap& map, const Pool& pool) {
  std::set<uint32_t> domains;
  for (const Candidate& c : candidates(map, pool)) domains.insert(c.domain);
  return domains.size();
}

schema::FailureDomain chooseFailureDomain(const ClusterMap& map, const Pool& pool) {
  Pool overHosts = pool;
  overHosts.failureDomain = schema::FailureDomain::HOST;
  return usableDomains(map, overHosts) >= pool.width() ? schema::FailureDomain::HOST
                                                       : schema::FailureDomain::OSD;
}

bool sharesHostsNeedlessly(const ClusterMap& map, const Pool& pool) {
  if (pool.failureDomain != schema::FailureDomain::OSD ||
      chooseFailureDomain(map, pool) != schema::FailureDomain::HOST)
    return false;
  return std::ranges::any_of(pool.pgs, [&](const PlacementGroup& group) {
    if (!group.joining.empty()) return false;  // its members are changing
    std::set<std::string_view> hosts;
    return std::ranges::any_of(group.osds, [&](OsdId id) {
      const OsdEntry* osd = map.osd(id);
      return osd != nullptr && !hosts.insert(osd->host).second;
    });
  });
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
  uint64_t usableOsds = 0;
  for (const auto& [id, osd] : map.osds) usableOsds += usable(osd, pool) ? 1 : 0;
  const uint64_t wanted = usableOsds * 100 / std::max<size_t>(pool.width(), 1);
  const uint64_t most = std::min<uint64_t>(kMaxPgCount, kMaxPoolBytes / groupBytes(pool));
  return static_cast<uint32_t>(std::clamp<uint64_t>(std::bit_ceil(std::max<uint64_t>(wanted, 1)),
                                                    kMinPgCount, std::bit_floor(most)));
}

bool hasTooFewGroups(const ClusterMap& map, const Pool& pool) {
  constexpr size_t kLeastPerOsd = 10;
  const size_t osds = candidates(map, pool).size();
  if (osds <= pool.width()) return false;  // each OSD is in every group
  return pool.pgs.size() * pool.width() < kLeastPerOsd * osds &&
         pool.pgs.size() < choosePgCount(map, pool);
}

}  // namespace cairn::mds
