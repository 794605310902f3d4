#include "tools/tierd/room.h"

#include <algorithm>

#include "common/cluster/health.h"

namespace cairn::tiering {
namespace {

double usableBytes(const OsdEntry& osd) {
  return static_cast<double>(std::max<uint64_t>(bytesAtMark(osd, 100), 1));
}

double fillOf(const OsdEntry& osd) {
  return static_cast<double>(osd.bytesUsed) / usableBytes(osd);
}

double overhead(const Pool& pool) {
  return static_cast<double>(pool.width()) / static_cast<double>(pool.needed());
}

// The ratio of compression is unknown here, and may outweigh any difference in redundancy.
bool isDenser(const Pool& pool, const Pool& than) {
  const bool compresses = pool.compression != Compression::kNone;
  if (compresses == (than.compression != Compression::kNone))
    return overhead(pool) < overhead(than);
  return compresses && overhead(pool) <= overhead(than);
}

}  // namespace

uint64_t bytesPerMember(const Pool& pool, uint64_t bytes) {
  return roundUp(roundUp(bytes, kBlockSize) / pool.needed(), kBlockSize);
}

std::string fullPoolText(const Pool& pool) {
  return "pool " + pool.name + " is full: no move fills an OSD above " +
         std::to_string(kFullPercent) + " %; add OSDs or delete files";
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

double Room::growth(const Move& move) const {
  const Pool& pool = *map_.pool(move.to.pool);
  double total = 1;
  for (const auto& [number, osd] : map_.osds)
    if (serves(osd, pool)) total += usableBytes(osd);
  return static_cast<double>(bytesPerMember(pool, move.file.bytes()) * pool.width()) / total;
}

bool Room::fits(const Move& move, unsigned mark) const {
  return fullest(move.to.pool) != nullptr && percent(move.to.pool) + 100 * growth(move) <= mark;
}

bool Room::relieves(PoolId from, PoolId to) const {
  const OsdEntry* osd = fullest(from);
  const Pool* target = map_.pool(to);
  return osd != nullptr && target != nullptr &&
         (!serves(*osd, *target) || isDenser(*target, *map_.pool(from)));
}

void Room::apply(const Move& move) {
  const double part = growth(move);
  for (auto& [number, osd] : map_.osds)
    if (serves(osd, *map_.pool(move.to.pool)))
      osd.bytesUsed += static_cast<uint64_t>(part * usableBytes(osd));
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
