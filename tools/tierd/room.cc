#include "tools/tierd/room.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/cluster/domains.h"
#include "common/cluster/health.h"

namespace cairn::tiering {
namespace {

double usableBytes(const OsdEntry& osd) {
  return static_cast<double>(std::max<uint64_t>(bytesAtMark(osd, 100), 1));
}

double fillOf(const OsdEntry& osd) {
  return static_cast<double>(osd.bytesUsed) / usableBytes(osd);
}

// The raw bytes that a byte of the pool takes on OSDs like this one.
double overhead(const ClusterMap& map, const Pool& pool, const OsdEntry* osd) {
  for (const Lane& lane : lanesOf(map, pool))
    if (std::ranges::count(lane.osds, osd) != 0)
      return static_cast<double>(lane.members) / static_cast<double>(pool.needed());
  return 0;
}

// The space that the move takes on an OSD that is in `share` of the pool's groups.
uint64_t growth(const Move& move, const Pool& pool, double share) {
  return static_cast<uint64_t>(share *
                               static_cast<double>(bytesPerMember(pool, move.file.bytes())));
}

}  // namespace

uint64_t bytesPerMember(const Pool& pool, uint64_t bytes) {
  return roundUp(roundUp(bytes, kBlockSize) / pool.needed(), kBlockSize);
}

std::string fullPoolText(const Pool& pool) {
  return "pool " + pool.name + " is full: no move fills an OSD above " +
         std::to_string(kFullPercent) + " %; " + kRoomAdvice;
}

Room::Room(ClusterMap map) : map_(std::move(map)) {
  for (const auto& [id, pool] : map_.pools) shares_[id] = groupShares(pool);
}

const OsdEntry* Room::fullest(PoolId id) const {
  const Pool* pool = map_.pool(id);
  if (pool == nullptr) return nullptr;
  const OsdEntry* found = nullptr;
  // An OSD that is down would never report that moves have relieved it.
  for (const auto& [number, osd] : map_.osds)
    if (osd.up && serves(osd, *pool) && (found == nullptr || fillOf(osd) > fillOf(*found)))
      found = &osd;
  return found;
}

double Room::percent(PoolId pool) const {
  const OsdEntry* osd = fullest(pool);
  return osd == nullptr ? 0 : 100 * fillOf(*osd);
}

bool Room::crowded(const Rule& rule) const {
  for (size_t i = 0; i + 1 < rule.stages.size(); ++i)
    if (percent(rule.stages[i].pool) > rule.highPercent) return true;
  return false;
}

bool Room::fits(const Move& move, unsigned mark) const {
  if (fullest(move.to.pool) == nullptr || percent(move.to.pool) > mark) return false;
  const Pool& pool = *map_.pool(move.to.pool);
  for (const auto& [id, share] : shares_.at(move.to.pool)) {
    const OsdEntry* osd = map_.osd(id);
    if (osd != nullptr && osd->up && serves(*osd, pool) &&
        osd->bytesUsed + growth(move, pool, share) > bytesAtMark(*osd, mark))
      return false;
  }
  return true;
}

bool Room::relieves(PoolId from, PoolId to) const {
  const OsdEntry* osd = fullest(from);
  const Pool *source = map_.pool(from), *target = map_.pool(to);
  if (osd == nullptr || target == nullptr) return false;
  if (!serves(*osd, *target)) return true;
  const double before = overhead(map_, *source, osd), after = overhead(map_, *target, osd);
  // The ratio of compression is unknown here, and may outweigh any difference in redundancy.
  const bool compresses = target->compression != Compression::kNone;
  if (compresses == (source->compression != Compression::kNone)) return after < before;
  return compresses && after <= before;
}

void Room::apply(const Move& move) {
  const Pool& target = *map_.pool(move.to.pool);
  for (const auto& [id, share] : shares_.at(move.to.pool))
    map_.osds[id].bytesUsed += growth(move, target, share);
  for (const FileChunk& chunk : move.file.chunks) {
    const Pool* pool = map_.pool(chunk.pool);
    if (pool == nullptr) continue;  // made after the map was fetched
    for (OsdId member : pool->pgs[pool->pgOf(chunk.id).value].osds) {
      uint64_t& used = map_.osds[member].bytesUsed;
      used -= std::min(used, bytesPerMember(*pool, chunk.bytes));
    }
  }
}

}  // namespace cairn::tiering
