#include "common/cluster/capacity.h"

#include <algorithm>
#include <map>

#include "common/cluster/health.h"

namespace cairn {
namespace {

// Below this fill level, a random imbalance between OSDs evens out before one of them is full.
constexpr uint64_t kCrowdedPercent = 80;
// An OSD that is full before the pool is this full has more groups than its size warrants: its
// weight was set by hand, or failure domains leave no choice.
constexpr uint64_t kEvenPercent = 97;

uint64_t usable(const OsdEntry& osd) {
  return osd.bytesTotal - std::min(osd.bytesReserved, osd.bytesTotal);
}

// For each OSD, the bytes that it stores per byte of the pool's data.
std::map<OsdId, double> loadsOf(const Pool& pool) {
  const double each = 1 / static_cast<double>(std::max<size_t>(pool.pgs.size() * pool.needed(), 1));
  std::map<OsdId, double> loads;
  for (const PlacementGroup& group : pool.pgs)
    for (const auto* members : {&group.osds, &group.joining})
      for (OsdId id : *members) loads[id] += each;
  return loads;
}

}  // namespace

uint64_t dataBytes(uint64_t raw, const Pool& pool) {
  if (pool.replicas != 0) return raw / pool.replicas;
  const uint64_t width = pool.width();
  return width == 0 ? 0 : raw / width * pool.ecData;
}

uint64_t roomOn(const OsdEntry& osd) {
  return usable(osd) - std::min(osd.bytesUsed, usable(osd));
}

bool isFull(const OsdEntry& osd) {
  return osd.bytesTotal != 0 && roomOn(osd) < usable(osd) / 100;
}

Capacity capacity(const ClusterMap& map, const Pool& pool) {
  uint64_t total = 0, free = 0;
  for (const auto& [id, osd] : map.osds) {
    if (!serves(osd, pool)) continue;
    total += usable(osd);
    free += roomOn(osd);
  }
  Capacity space{dataBytes(total, pool), dataBytes(free, pool)};
  // The pool is full when its first OSD is.
  for (const auto& [id, load] : loadsOf(pool)) {
    const OsdEntry* osd = map.osd(id);
    if (osd == nullptr || !osd->up || !serves(*osd, pool) || osd->bytesTotal == 0) continue;
    auto fitting = [load](uint64_t raw) {
      return static_cast<uint64_t>(static_cast<double>(raw) / load);
    };
    const bool crowded = roomOn(*osd) < usable(*osd) / 100 * (100 - kCrowdedPercent);
    const bool overloaded = fitting(usable(*osd)) < space.bytesTotal / 100 * kEvenPercent;
    if (crowded || overloaded) space.bytesFree = std::min(space.bytesFree, fitting(roomOn(*osd)));
  }
  return space;
}

}  // namespace cairn
