#include "mds/server/map_size.h"

#include <algorithm>

#include "mds/cluster/placement.h"

namespace cairn::mds {
namespace {

// Limit on the map's estimated message size. The whole map must fit in one message.
constexpr size_t kMaxMapBytes = 768u << 10;

size_t clientKeyBytes(size_t nameBytes, size_t groups) {
  return 128 + nameBytes + groups * sizeof(uint32_t);
}

size_t keyTermsBytes(const KeyTerms& terms) {
  size_t bytes = terms == KeyTerms{} ? 0 : 32;
  for (const std::string& network : terms.networks) bytes += 16 + network.size();
  return bytes;
}

size_t mapBytes(const ClusterMap& map) {
  constexpr size_t kOsdBytes = 144, kPoolBytes = 64;
  size_t bytes = 0;
  for (const auto& [id, osd] : map.osds)
    bytes += kOsdBytes + osd.addr.size() + osd.host.size() + osd.rack.size();
  for (const auto& [id, pool] : map.pools)
    bytes += kPoolBytes + pool.name.size() + pool.primaryDomain.size() +
             pool.pgs.size() * groupBytes(pool);
  for (const auto& [id, key] : map.keys.all)
    bytes += clientKeyBytes(key.name.size(), key.user.groups.size()) + keyTermsBytes(key.terms);
  return bytes;
}

}  // namespace

Result<void> checkMapSize(const ClusterMap& map, size_t more) {
  if (mapBytes(map) + more <= kMaxMapBytes) return {};
  return fail(Errc::kNoSpace,
              "the cluster map would become too large: it grows with OSDs, keys, pools and their "
              "placement groups; make pools with fewer groups");
}

Result<void> checkMapFits(const ClusterMap& map, schema::Mutation::Reader m) {
  size_t more = 0;
  if (m.isPoolCreate()) {
    auto p = m.getPoolCreate();
    Pool pool;
    pool.replicas = p.getReplicas();
    pool.ecData = p.getEcData();
    pool.ecParity = p.getEcParity();
    pool.deviceClass = p.getDeviceClass();
    pool.anyClass = p.getAnyClass();
    pool.ssdCopies = p.getSsdCopies();
    more = (p.getPgCount() != 0 ? p.getPgCount() : choosePgCount(map, pool)) * groupBytes(pool);
  } else if (m.isPoolSet()) {
    auto set = m.getPoolSet();
    const Pool* pool = map.poolByName(std::string_view(set.getName().cStr(), set.getName().size()));
    if (pool != nullptr && set.getSetReplicas() && set.getReplicas() > pool->replicas) {
      Pool wider;
      wider.replicas = set.getReplicas();
      if (!pool->erasureCoded()) more = pool->pgs.size() * (groupBytes(wider) - groupBytes(*pool));
    }
  } else if (m.isOsdRegister()) {
    const auto id = m.getOsdRegister().getUuid();
    const bool known = std::ranges::any_of(
        map.osds, [&](const auto& osd) { return osd.second.uuid == Uuid{id.getHi(), id.getLo()}; });
    if (!known) more = 256;
  } else if (m.isKeyCreate()) {
    const auto key = m.getKeyCreate();
    more = clientKeyBytes(key.getName().size(), key.getUser().getGroups().size()) +
           keyTermsBytes(KeyTerms::read(key.getTerms()));
  } else if (m.isKeySet()) {
    const size_t after = keyTermsBytes(KeyTerms::read(m.getKeySet().getTerms()));
    if (const ClientKey* key = map.keys.find(KeyId{m.getKeySet().getId()}))
      more = after - std::min(after, keyTermsBytes(key->terms));
  }
  return more == 0 ? Result<void>() : checkMapSize(map, more);
}

}  // namespace cairn::mds
