// Replaces the cluster map of restored metadata with the newest map that the search has found
// (mds/server/map_search.h). That may be the restored map itself.
//
//   - OSDs and the member lists of groups come from the newer map.
//   - Pools are the union of both maps. A pool created since is added, because its chunks are on
//     the OSDs. A pool removed since stays, because restored files use it; reading them fails.
//     If a newer pool has taken its name, the removed pool is renamed.
//   - Chunk ids and session ids pass those of a start or restore that the newer map reveals.
//   - Sessions that this metadata does not know are fenced: their mounts may still write.
//   - Client keys are the union of both maps. A key that either map has revoked is revoked.
//   - Targets and away lists are recomputed.
//   - The recorded progress of an OSD that has restarted since is forgotten. Its store may have
//     been set back, and have caught up with fewer log records.
//
// mapLost starts the search when an OSD reveals that this metadata is an old copy that was started
// without a restore.
//
// Errors: kInvalid (no search is running, or the map belongs to another cluster).
#include <algorithm>

#include "mds/ops/groups.h"
#include "mds/ops/ops.h"
#include "mds/ops/started.h"

namespace cairn::mds::ops {
namespace {

// The lists of a removed pool may contain removed OSDs.
void dropUnknown(const ClusterMap& map, Pool& pool) {
  const auto unknown = [&map](OsdId id) { return map.osd(id) == nullptr; };
  for (PlacementGroup& group : pool.pgs) {
    for (auto* list : {&group.osds, &group.joining, &group.complete}) std::erase_if(*list, unknown);
    std::erase_if(group.shards, [&](const auto& held) { return unknown(held.first); });
    if (!group.osds.empty()) continue;
    group.joining.clear();
    group.complete.clear();
    group.shards.clear();
  }
}

// The first value of kCommandRules that renames a removed pool.
constexpr uint32_t kRenamesPoolsSinceRules = 34;

void giveUniqueName(const ClusterMap& map, Pool& removed) {
  const auto clashes = [&removed](const auto& other) {
    return other.first != removed.id && other.second.name == removed.name;
  };
  for (uint32_t n = removed.id.value; std::ranges::any_of(map.pools, clashes); ++n)
    removed.name = "removed-" + std::to_string(n);
}

}  // namespace

Result<void> mapLost(OpContext& ctx) {
  // Mounts may still hold inode numbers that the newer metadata allocated.
  constexpr uint64_t kInodes = 1u << 20;
  ctx.counters().nextInode += kInodes;
  ctx.changeCluster().mapLost = true;
  return skipIdsAheadOfClock(ctx);
}

Result<void> mapFound(OpContext& ctx, schema::ClusterMap::Reader args) {
  if (!ctx.cluster().mapLost)
    return fail(Errc::kInvalid, "the MDS is not searching for a cluster map");
  ClusterMap found = ClusterMap::read(args);
  if (found.cluster != ctx.cluster().map.cluster)
    return fail(Errc::kInvalid, "that is the map of another cluster");
  TRY(skipIdsOf(ctx, found));
  ClusterState& cluster = ctx.changeCluster();
  ClusterMap& map = cluster.map;
  cluster.mapLost = false;
  cluster.away.clear();
  map.epoch = std::max(map.epoch, found.epoch);
  for (const auto& [id, osd] : found.osds)
    if (const OsdEntry* old = map.osd(id); old != nullptr && old->incarnation != osd.incarnation)
      ctx.state().putProgress(id, 0);
  map.keys.merge(found.keys);
  map.osds = std::move(found.osds);
  for (auto& [id, pool] : found.pools) {
    const Pool* before = map.pool(id);
    if (before == nullptr || before->pgs.size() != pool.pgs.size()) cluster.targets.erase(id);
    map.pools[id] = std::move(pool);
  }
  for (auto& [id, pool] : map.pools) {
    if (found.pools.contains(id)) continue;
    dropUnknown(map, pool);
    if (ctx.command().getRules() >= kRenamesPoolsSinceRules) giveUniqueName(map, pool);
  }
  uint32_t& nextOsd = ctx.counters().nextOsd;
  if (!map.osds.empty()) nextOsd = std::max(nextOsd, map.osds.rbegin()->first.value + 1);
  uint32_t& nextPool = ctx.counters().nextPool;
  nextPool = std::max(nextPool, found.poolsEnd.value);
  map.poolsEnd = PoolId(nextPool);
  newEpoch(ctx, cluster);
  map.fence = {SessionId(ctx.counters().nextSession), {}};
  for (const auto& [id, session] : ctx.state().sessions)
    map.fence.alive.insert(map.fence.alive.end(), id);
  cluster.fenceEpoch = map.epoch;
  // Supersede every group epoch that OSDs and clients hold.
  for (auto& [id, pool] : map.pools)
    for (PlacementGroup& group : pool.pgs) group.epoch = map.epoch;
  return {};
}

}  // namespace cairn::mds::ops
