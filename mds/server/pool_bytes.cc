#include "mds/server/pool_bytes.h"

#include "common/cluster/capacity.h"

namespace cairn::mds {
namespace {

__extension__ using Wide = unsigned __int128;

std::map<PoolId, uint64_t> bytesByChunks(const ClusterMap& map,
                                         const std::map<PoolId, uint64_t>& chunks) {
  uint64_t used = 0, shares = 0;
  for (const auto& [id, osd] : map.osds) used += osd.bytesUsed;
  // With an erasure code, a chunk takes width() / needed() times its size.
  auto share = [&](const Pool& pool) {
    constexpr uint64_t kParts = 720720;  // every number of data shards divides it
    auto it = chunks.find(pool.id);
    return it == chunks.end() ? 0 : it->second * pool.width() * (kParts / pool.needed());
  };
  for (const auto& [id, pool] : map.pools) shares += share(pool);
  std::map<PoolId, uint64_t> out;
  for (const auto& [id, pool] : map.pools) {
    const auto raw = shares == 0 ? 0 : static_cast<uint64_t>(Wide{used} * share(pool) / shares);
    out[id] = dataBytes(raw, pool);
  }
  return out;
}

std::optional<uint64_t> bytesByReports(const Pool& pool, const std::map<OsdId, Activity>& reports) {
  std::map<OsdId, uint64_t> groups;
  std::set<OsdId> joining;  // these also store an unknown part of further groups
  for (const PlacementGroup& group : pool.pgs) {
    for (OsdId id : group.osds) ++groups[id];
    joining.insert(group.joining.begin(), group.joining.end());
  }
  for (const bool withJoining : {false, true}) {
    Wide bytes = 0, members = 0;
    for (const auto& [id, report] : reports) {
      if (!report.stored || !groups.contains(id) || (joining.contains(id) && !withJoining))
        continue;
      members += groups[id];
      if (const auto it = report.stored->find(pool.id); it != report.stored->end())
        bytes += it->second;
    }
    // A small sample would be further off than one with joining OSDs.
    if (members != 0 && (withJoining || members > pool.pgs.size() / 2))
      return static_cast<uint64_t>(bytes * pool.pgs.size() * pool.needed() / members);
  }
  return std::nullopt;
}

}  // namespace

std::map<PoolId, uint64_t> poolBytes(const ClusterMap& map,
                                     const std::map<PoolId, uint64_t>& chunks,
                                     const std::map<OsdId, Activity>& reports) {
  std::map<PoolId, uint64_t> out = bytesByChunks(map, chunks);
  for (auto& [id, bytes] : out) bytes = bytesByReports(map.pools.at(id), reports).value_or(bytes);
  return out;
}

}  // namespace cairn::mds
