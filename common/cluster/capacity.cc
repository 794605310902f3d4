#include "common/cluster/capacity.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "common/base/units.h"
#include "common/cluster/domains.h"
#include "common/cluster/health.h"

namespace cairn {
namespace {

// The margin for an OSD that gets more than its share of new chunks, in standard deviations. A
// given OSD exceeds it in 6 of 1,000 pools that are filled with large files.
constexpr double kDeviations = 2.5;

uint64_t usable(const OsdEntry& osd) {
  return osd.bytesTotal - std::min(osd.bytesReserved, osd.bytesTotal);
}

// The data that a pool can take before an OSD with `room` bytes is full. Of n new chunks the OSD
// gets m = n * share on average, with a standard deviation of sqrt(m * (1 - share)). At worst it
// gets all of them.
uint64_t fitting(uint64_t room, double share, const Pool& pool) {
  const uint64_t least = room * pool.needed();
  const double chunks = static_cast<double>(least) / kChunkSize;
  const double margin = kDeviations * std::sqrt(std::max(1 - share, 0.0));
  const double root = (std::sqrt(margin * margin + 4 * chunks) - margin) / 2;  // of m
  return std::max(least, static_cast<uint64_t>(root * root / share * kChunkSize));
}

Capacity laneCapacity(const Lane& lane, const Pool& pool) {
  if (lane.members == 0) return {};
  uint64_t total = 0, free = 0;
  for (const OsdEntry* osd : lane.osds) {
    total += usable(*osd);
    free += roomOn(*osd);
  }
  return {total / lane.members * pool.needed(), free / lane.members * pool.needed()};
}

// True if no group has enough members to accept writes, even once they are all in sync.
bool unplaced(const Pool& pool) {
  return std::ranges::all_of(pool.pgs, [&](const PlacementGroup& group) {
    return group.osds.size() + group.joining.size() + group.complete.size() < pool.minSize;
  });
}

}  // namespace

std::map<OsdId, double> groupShares(const Pool& pool) {
  std::map<OsdId, double> shares;
  for (const PlacementGroup& group : pool.pgs)
    for (const auto* members : {&group.osds, &group.joining})
      for (OsdId id : *members) ++shares[id];
  for (auto& [id, share] : shares) share /= static_cast<double>(pool.pgs.size());
  return shares;
}

uint64_t dataBytes(uint64_t raw, const Pool& pool) {
  if (pool.replicas != 0) return raw / pool.replicas;
  const uint64_t width = pool.width();
  return width == 0 ? 0 : raw / width * pool.ecData;
}

uint64_t memberBytes(uint64_t bytes, const Pool& pool) {
  return bytes / std::max<size_t>(pool.pgs.size() * pool.needed(), 1);
}

uint64_t roomOn(const OsdEntry& osd) {
  return usable(osd) - std::min(osd.bytesUsed, usable(osd));
}

double freePart(const OsdEntry& osd) {
  return static_cast<double>(roomOn(osd)) / static_cast<double>(std::max<uint64_t>(usable(osd), 1));
}

bool isFull(const OsdEntry& osd) {
  return osd.bytesTotal != 0 && roomOn(osd) < usable(osd) / 100;
}

bool hasRoomForMoves(const OsdEntry& osd) {
  return roomOn(osd) >= std::max(osd.bytesTotal / 80, std::min(512 * kMiB, osd.bytesTotal / 8));
}

Capacity capacity(const ClusterMap& map, const Pool& pool) {
  std::optional<Capacity> least;
  for (const Lane& lane : lanesOf(map, pool))
    if (const Capacity c = laneCapacity(lane, pool); !least || c.bytesFree < least->bytesFree)
      least = c;
  if (!least) return {};
  const uint64_t used = least->bytesTotal - least->bytesFree;
  uint64_t free = unplaced(pool) ? 0 : least->bytesFree;
  for (const auto& [id, share] : groupShares(pool)) {
    const OsdEntry* osd = map.osd(id);
    if (osd == nullptr || !osd->up || !serves(*osd, pool) || osd->bytesTotal == 0) continue;
    free = std::min(free, fitting(roomOn(*osd), share, pool));
  }
  return {used + free, free};
}

}  // namespace cairn
