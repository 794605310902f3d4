#include "mds/cluster/spread.h"

namespace cairn::mds {

std::optional<ChunkId> spreadChunk(const Pool& pool, ChunkId first, std::span<const ChunkId> before,
                                   const std::function<bool(PgIndex)>& usable) {
  constexpr uint64_t kCandidates = 64;
  // Writers meet at any common member, and readers at a common primary.
  constexpr uint64_t kPrimaryFactor = 4;
  std::map<OsdId, uint64_t> asMember, asPrimary;
  uint64_t weight = 1;
  for (ChunkId chunk : before) {
    const auto& osds = pool.pgs[pool.pgOf(chunk).value].osds;
    for (OsdId osd : osds) asMember[osd] += weight;
    if (!osds.empty()) asPrimary[osds.front()] += kPrimaryFactor * weight;
    weight *= 2;
  }

  std::optional<ChunkId> best;
  uint64_t leastCost = UINT64_MAX;
  for (ChunkId id = first; id.value - first.value < kCandidates && leastCost != 0; ++id.value) {
    const PgIndex pg = pool.pgOf(id);
    const auto& osds = pool.pgs[pg.value].osds;
    if (osds.empty()) continue;
    uint64_t cost = asPrimary[osds.front()];
    for (OsdId osd : osds) cost += asMember[osd];
    if (cost >= leastCost || !usable(pg)) continue;
    best = id;
    leastCost = cost;
  }
  return best;
}

}  // namespace cairn::mds
