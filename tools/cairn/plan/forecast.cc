#include "tools/cairn/plan/forecast.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/cluster/domains.h"
#include "common/config/config.h"

namespace cairn::tools {
namespace {

// The bytes of one OSD's groups.
struct OsdBalance {
  uint64_t had = 0, kept = 0, gained = 0;
  bool joins = false;
};

std::map<OsdId, OsdBalance> balancesOf(const ClusterView& now, const ClusterMap& planned) {
  std::map<OsdId, OsdBalance> balances;
  for (const PoolView& view : now.pools) {
    const Pool &pool = now.map.pools.at(view.id), *next = planned.pool(view.id);
    if (next == nullptr || next->pgs.size() != pool.pgs.size()) continue;
    const uint64_t bytes = memberBytes(view.bytes, pool);
    for (size_t i = 0; i < pool.pgs.size(); ++i) {
      const PlacementGroup &from = pool.pgs[i], &to = next->pgs[i];
      for (OsdId id : from.osds) balances[id].had += bytes;
      for (OsdId id : from.joining) balances[id].joins = true;
      for (OsdId id : to.osds) {
        const bool stays =
            std::ranges::count(from.osds, id) != 0 && from.shardOf(id) == to.shardOf(id);
        (stays ? balances[id].kept : balances[id].gained) += bytes;
      }
    }
  }
  return balances;
}

uint64_t scaledBytes(uint64_t bytes, uint64_t times, uint64_t per) {
  __extension__ using Wide = unsigned __int128;
  return per == 0 ? 0 : static_cast<uint64_t>(Wide{bytes} * times / per);
}

// A new OSD is assumed to reserve as much as the present OSD that is nearest in size.
uint64_t likelyReserve(const ClusterMap& map, uint64_t size) {
  const auto nearest = std::ranges::min_element(map.osds, {}, [&](const auto& entry) {
    return std::max(entry.second.bytesTotal, size) - std::min(entry.second.bytesTotal, size);
  });
  return nearest == map.osds.end() ? 0 : std::min(nearest->second.bytesReserved, size / 8);
}

void estimateUse(Forecast& f, std::map<OsdId, OsdBalance> balances) {
  for (auto& [id, osd] : f.after.osds) {
    const OsdBalance& b = balances[id];
    const OsdEntry* old = f.before.osd(id);
    // The OSD's own figure is better than the mean, unless it includes groups that are not in sync.
    const bool measured = old != nullptr && old->up && !b.joins && b.had != 0;
    osd.bytesUsed = b.gained + (measured ? scaledBytes(old->bytesUsed, b.kept, b.had) : b.kept);
    if (old != nullptr) osd.bytesTotal = old->bytesTotal;
    osd.bytesReserved =
        old != nullptr ? old->bytesReserved : likelyReserve(f.before, osd.bytesTotal);
    // An OSD that is down or joining already has a part of the groups that it gains.
    const uint64_t ahead =
        old == nullptr || measured ? 0 : old->bytesUsed - std::min(old->bytesUsed, b.had);
    f.receives[id] = b.gained - std::min(b.gained, ahead);
  }
}

std::string shortageOfRoom(const Forecast& f) {
  std::vector<const OsdEntry*> full;
  for (const auto& [id, osd] : f.after.osds)
    if (f.receives.at(id) != 0 && !hasRoomForMoves(osd)) full.push_back(&osd);
  if (full.empty()) return {};
  const OsdEntry& worst = *std::ranges::max(full, {}, [](const OsdEntry* osd) {
    return scaledBytes(osd->bytesUsed, 1000, osd->bytesTotal);
  });
  return "the data does not fit: osd." + std::to_string(worst.id.value) + " would have to hold " +
         formatBytes(worst.bytesUsed) + " in its " + formatBytes(worst.bytesTotal) +
         (full.size() == 1
              ? ""
              : ", and " + std::to_string(full.size()) + " OSDs in all would be full") +
         "; delete files or add OSDs";
}

void judgePlannedPool(Forecast& f, const Pool& pool) {
  const Pool* old = f.before.pool(pool.id);
  size_t gone = 0, stalled = 0;
  for (size_t i = 0; old != nullptr && i < std::min(old->pgs.size(), pool.pgs.size()); ++i) {
    PlacementGroup left = old->pgs[i];
    if (left.osds.empty()) continue;
    const size_t failed = std::erase_if(
        left.osds, [&](OsdId id) { return f.after.osd(id) == nullptr || !f.after.osd(id)->up; });
    if (pool.pgs[i].osds.empty())
      ++gone;
    else if (failed != 0 && left.inSync() < pool.minSize)
      ++stalled;
  }
  const auto groups = [&](size_t n) {
    return std::to_string(n) + " of the " + std::to_string(pool.pgs.size()) +
           " placement groups of pool " + pool.name;
  };
  const size_t possible = possibleWidth(f.after, pool);
  if (gone != 0)
    f.problems.push_back(groups(gone) + " would lose their data, unless lost OSDs return");
  if (stalled != 0)
    f.problems.push_back(groups(stalled) +
                         " would fall below its min-size, so programs would wait");
  if (possible < pool.width())
    f.problems.push_back("pool " + pool.name + " would have places for only " +
                         std::to_string(possible) + " of its " + std::to_string(pool.width()) +
                         " " + pool.membersName() +
                         " (failure domain: " + domainKindName(pool.failureDomain) + "); add OSDs");
  else if (!wrongClassesText(f.after, pool).empty())
    f.problems.push_back("pool " + pool.name +
                         " would keep copies in the wrong class, because it " +
                         classShortageText(pool));
}

void noteAssumptions(Forecast& f) {
  std::string down;
  for (auto& [id, osd] : f.after.osds) {
    if (osd.up || !osd.in) continue;
    down += " --lose " + std::to_string(id.value);
    osd.up = true;
  }
  if (!down.empty())
    f.notes.push_back("OSDs that are down are expected to return; for the other case: cairn plan" +
                      down);
  if (f.before.rebalancePaused)
    f.notes.emplace_back(
        "rebalancing is paused; this is the result after: cairn osd rebalance resume");
}

}  // namespace

Forecast makeForecast(const ClusterView& now, ClusterMap planned) {
  Forecast f{now.map, std::move(planned)};
  estimateUse(f, balancesOf(now, f.after));
  noteAssumptions(f);
  for (const auto& [id, pool] : f.after.pools) judgePlannedPool(f, pool);
  f.shortage = shortageOfRoom(f);
  if (!f.shortage.empty()) f.problems.push_back(f.shortage);
  return f;
}

}  // namespace cairn::tools
