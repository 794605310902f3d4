#include "mds/ops/groups.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <ranges>
#include <set>
#include <string>

namespace cairn::mds::ops {
namespace {

// The first value of kCommandRules with which a group forgets no OSD while all members are down.
constexpr uint16_t kDownGroupsWaitSinceRules = 38;

bool contains(const std::vector<OsdId>& list, OsdId id) {
  return std::ranges::find(list, id) != list.end();
}

// While the groups hold no data, the failure domain adapts to the OSDs that register. After that it
// is fixed, because all groups of a pool must follow the same rule.
void chooseDomain(ClusterState& cluster, Pool& pool, bool nothingStored, uint16_t rules) {
  if (!cluster.autoDomain.contains(pool.id)) return;
  const bool placed = std::ranges::any_of(pool.pgs, [](const auto& g) { return !g.osds.empty(); });
  if (nothingStored || !placed)
    chooseFailureDomain(cluster.map, pool, pool.erasureCoded() && rules >= kPerDomainSinceRules);
  else
    cluster.autoDomain.erase(pool.id);
}

bool isUp(const ClusterMap& map, OsdId id) {
  const OsdEntry* osd = map.osd(id);
  return osd != nullptr && osd->up;
}

// If several target OSDs hold the same shard, one keeps it and the data of the others is not
// trusted any more. Order of preference: in sync, complete, away, only started to rebuild it.
// Among equals, the first in `target` wins.
void separate(const std::vector<OsdId>& target, PlacementGroup& group, std::vector<OsdId>& away) {
  auto trust = [&](OsdId id) {
    return contains(group.osds, id) ? 3 : contains(group.complete, id) ? 2 : contains(away, id);
  };
  std::map<uint8_t, OsdId> keepers;
  for (int level = 3; level >= 0; --level)
    for (OsdId id : target) {
      auto it = group.shards.find(id);
      if (it == group.shards.end() || trust(id) != level) continue;
      if (keepers.try_emplace(it->second, id).first->second == id) continue;
      group.shards.erase(it);
      std::erase(group.osds, id);
      std::erase(group.complete, id);
      std::erase(away, id);
    }
}

// A joiner is appended to `osds`, so that list is ordered by age. The other OSDs come last.
std::vector<OsdId> oldestFirst(const std::vector<OsdId>& target, const PlacementGroup& group) {
  std::vector<OsdId> ordered = group.osds;
  std::erase_if(ordered, [&](OsdId id) { return !contains(target, id); });
  std::ranges::copy_if(target, std::back_inserter(ordered),
                       [&](OsdId id) { return !contains(group.osds, id); });
  return ordered;
}

// Gives each new OSD of the target the shard of a member that leaves the same failure domain.
void handOverWithinDomains(const ClusterMap& map, const Pool& pool,
                           const std::vector<OsdId>& target, PlacementGroup& group) {
  // Missing shards are more urgent, and must get the OSDs that are up.
  if (group.inSync() < pool.width()) return;
  const auto isTaken = [&](uint8_t shard) {
    return std::ranges::any_of(
        target, [&](OsdId id) { return group.shards.contains(id) && group.shardOf(id) == shard; });
  };
  const auto domainOf = [&](OsdId id) { return map.osd(id)->domain(pool.failureDomain); };
  for (OsdId id : target) {
    if (group.shards.contains(id)) continue;
    const auto leaving = std::ranges::find_if(group.osds, [&](OsdId old) {
      return isUp(map, old) && !isTaken(group.shardOf(old)) && domainOf(old) == domainOf(id);
    });
    if (leaving != group.osds.end()) group.shards[id] = group.shardOf(*leaving);
  }
}

bool crowdsDomain(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& members) {
  std::map<std::string, size_t> inDomain;
  return std::ranges::any_of(members, [&](OsdId id) {
    const OsdEntry* osd = map.osd(id);
    return osd != nullptr && ++inDomain[osd->domain(pool.failureDomain)] > pool.perDomain;
  });
}

// Assigns the shards that the target lacks to its OSDs without one. OSDs that are up come first,
// and so do shards that no in-sync member holds; the other shards only need to move.
void fill(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& target,
          PlacementGroup& group) {
  std::set<uint8_t> taken, inSync;
  for (OsdId id : target)
    if (group.shards.contains(id)) taken.insert(group.shardOf(id));
  for (OsdId id : group.osds) inSync.insert(group.shardOf(id));
  std::vector<uint8_t> free;
  for (bool moves : {false, true})
    for (uint8_t shard = 0; shard < pool.width(); ++shard)
      if (!taken.contains(shard) && inSync.contains(shard) == moves) free.push_back(shard);
  auto next = free.begin();
  for (bool up : {true, false})
    for (OsdId id : target)
      if (isUp(map, id) == up && !group.shards.contains(id)) group.shards[id] = *next++;
}

// Picks up to pool.width() in-sync members with distinct shards, preferring target OSDs. Keeps
// their order in `osds`.
std::vector<OsdId> stayers(const Pool& pool, const std::vector<OsdId>& target,
                           const PlacementGroup& group) {
  std::vector<OsdId> chosen;
  std::set<uint8_t> shards;
  for (bool ofTarget : {true, false})
    for (OsdId id : group.osds)
      if (contains(target, id) == ofTarget && chosen.size() < pool.width() &&
          (!pool.erasureCoded() || shards.insert(group.shardOf(id)).second))
        chosen.push_back(id);
  std::vector<OsdId> inOrder;
  for (OsdId id : group.osds)
    if (contains(chosen, id)) inOrder.push_back(id);
  return inOrder;
}

// Forgets the shards of OSDs that have no role in the group. If they rejoin, they start empty.
void forgetOthers(const std::vector<OsdId>& target, const std::vector<OsdId>& away,
                  PlacementGroup& group) {
  std::erase_if(group.shards, [&](const auto& held) {
    return !contains(group.osds, held.first) && !contains(group.complete, held.first) &&
           !contains(target, held.first) && !contains(away, held.first);
  });
}

// True if both groups have the same members and shards in the map message.
bool sameMembers(const PlacementGroup& a, const PlacementGroup& b) {
  if (a.osds != b.osds || a.joining != b.joining || a.complete != b.complete) return false;
  auto sameShard = [&](OsdId id) { return a.shardOf(id) == b.shardOf(id); };
  return std::ranges::all_of(a.osds, sameShard) && std::ranges::all_of(a.joining, sameShard);
}

}  // namespace

std::vector<OsdId> pausedTarget(const ClusterMap& map, const Pool& pool,
                                const std::vector<OsdId>& placed, const PlacementGroup& group,
                                const std::vector<OsdId>& away) {
  std::vector<OsdId> members = stayers(pool, placed, group);
  if (members.size() == pool.width() &&
      std::ranges::all_of(members, [&](OsdId id) { return contains(placed, id); }))
    return placed;
  std::map<std::string, size_t> inDomain;
  std::set<uint8_t> shards;
  auto take = [&](OsdId id) {
    if (!contains(members, id)) members.push_back(id);
    if (group.shards.contains(id)) shards.insert(group.shardOf(id));
    if (const OsdEntry* osd = map.osd(id)) ++inDomain[osd->domain(pool.failureDomain)];
  };
  for (OsdId id : std::vector<OsdId>(members)) take(id);
  for (OsdId id : away | std::views::reverse) {  // the last to leave lacks the least
    const OsdEntry* osd = map.osd(id);
    const bool comesBack = osd != nullptr && osd->in && !contains(members, id);
    const bool needed =
        !pool.erasureCoded() || (group.shards.contains(id) && !shards.contains(group.shardOf(id)));
    if (comesBack && needed && members.size() < pool.width()) take(id);
  }
  for (OsdId id : placed)
    if (members.size() < pool.width() && !contains(members, id) &&
        inDomain[map.osd(id)->domain(pool.failureDomain)] < pool.perDomain)
      take(id);
  return members;
}

void settle(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& placed,
            PlacementGroup& group, std::vector<OsdId>& away, uint16_t rules) {
  const std::vector<OsdId> before = group.osds;
  std::erase_if(group.osds, [&map](OsdId id) { return !isUp(map, id); });
  if (group.inSync() < pool.needed())
    std::ranges::copy_if(group.complete, std::back_inserter(group.osds),
                         [&map](OsdId id) { return isUp(map, id); });
  if (group.osds.empty()) group.osds = before;
  group.complete.insert(group.complete.end(), before.begin(), before.end());
  std::erase_if(group.complete, [&group](OsdId id) { return contains(group.osds, id); });

  std::ranges::copy_if(before, std::back_inserter(away),
                       [&away](OsdId id) { return !contains(away, id); });
  std::erase_if(away, [&](OsdId id) { return contains(group.osds, id) || !map.osd(id); });
  const bool guardsDomains =
      rules >= kPerDomainSinceRules && pool.failureDomain != schema::FailureDomain::OSD;
  std::vector<OsdId> target = placed;
  if (map.rebalancePaused) {
    target = pausedTarget(map, pool, placed, group, away);
    if (guardsDomains && target != group.osds && crowdsDomain(map, pool, target)) target = placed;
  }

  if (pool.erasureCoded()) {
    separate(guardsDomains ? oldestFirst(target, group) : target, group, away);
    if (guardsDomains) handOverWithinDomains(map, pool, target, group);
    fill(map, pool, target, group);
  }
  // A member that is down may never return, so the group must keep every OSD that has all its data.
  const bool waits = rules >= kDownGroupsWaitSinceRules &&
                     std::ranges::none_of(group.osds, [&map](OsdId id) { return isUp(map, id); });
  if (!waits && target.size() == pool.width() &&
      std::ranges::all_of(target, [&](OsdId id) { return contains(group.osds, id); }))
    group.osds = target;
  if (group.inSync() >= pool.minSize) {
    if (waits) group.osds.insert(group.osds.end(), group.complete.begin(), group.complete.end());
    group.complete.clear();
  }

  group.joining.clear();
  for (OsdId id : target)
    if (isUp(map, id) && !contains(group.osds, id)) group.joining.push_back(id);
  std::erase_if(away, [&](OsdId id) {
    return contains(group.osds, id) || (isUp(map, id) && !contains(group.joining, id));
  });
  forgetOthers(target, away, group);
}

void settle(ClusterState& cluster, const Pool& pool, PgIndex index, PlacementGroup& next,
            uint16_t rules) {
  const std::pair key(pool.id, index);
  std::vector<OsdId> away;
  if (auto at = cluster.away.find(key); at != cluster.away.end()) away = at->second;
  for (OsdId id : pool.pgs[index.value].osds)
    if (!contains(next.osds, id) && !contains(away, id)) away.push_back(id);
  settle(cluster.map, pool, cluster.targets.at(pool.id)[index.value], next, away, rules);
  if (away.empty())
    cluster.away.erase(key);
  else
    cluster.away[key] = std::move(away);
}

namespace {

// Per group, the OSDs that have all or most of its data.
Members holders(const ClusterState& cluster, const Pool& pool) {
  Members out;
  out.reserve(pool.pgs.size());
  for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
    const PlacementGroup& group = pool.pgs[i];
    auto& list = out.emplace_back(group.osds);
    const auto away = cluster.away.find({pool.id, PgIndex{i}});
    if (away != cluster.away.end())
      list.insert(list.end(), away->second.begin(), away->second.end());
  }
  return out;
}

}  // namespace

void newEpoch(OpContext& ctx, ClusterState& cluster) {
  ClusterMap& map = cluster.map;
  ++map.epoch.value;
  const bool nothingStored = !ctx.counters().stored;
  for (auto& [id, pool] : map.pools) {
    chooseDomain(cluster, pool, nothingStored, ctx.command().getRules());
    Members& targets = cluster.targets[id];
    correct(map, pool, holders(cluster, pool), targets);
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      PlacementGroup& group = pool.pgs[i];
      const std::vector<OsdId>& target = targets[i];
      PlacementGroup next = group;
      // A group that lost its data may restart below full width, like the rest of its pool.
      const bool begins = group.osds.empty() && group.emptied &&
                          target.size() >= std::max<size_t>(pool.minSize, pool.needed());
      if (begins || (target.size() == pool.width() && (group.osds.empty() || nothingStored))) {
        next.osds = target;
        next.complete.clear();
        next.shards.clear();
        if (pool.erasureCoded())
          for (uint8_t shard = 0; shard < target.size(); ++shard)
            next.shards[target[shard]] = shard;
      }
      if (next.osds.empty()) continue;
      settle(cluster, pool, PgIndex{i}, next, ctx.command().getRules());
      if (!sameMembers(next, group)) next.epoch = map.epoch;
      group = std::move(next);
    }
  }
  std::erase_if(cluster.targets, [&](const auto& t) { return !map.pools.contains(t.first); });
  std::erase_if(cluster.away, [&](const auto& a) { return !map.pools.contains(a.first.first); });
}

}  // namespace cairn::mds::ops
