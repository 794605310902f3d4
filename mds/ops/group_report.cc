// Applies primaries' reports about their members. The leader has checked that the reporter was the
// primary, and may have chosen to remove the reporter instead (GroupReports in mds/server). All
// valid changes share one new epoch; without any, the epoch stays.
//
// synced: a joining member moves into `osds`.
// failed: a member leaves `osds`, or restarts joining. It stays if fewer than Pool::needed() would
// remain in sync: the last copy, or one of the last shards needed to decode, could never be
// rebuilt. In an erasure-coded group, a failed member also leaves `complete`.
// Then the rule of groups.h applies: a failed member that is up and in the target starts joining at
// once. In each case the group gets a new epoch, which ends all work in flight between its members
// under the old one.
//
// A change is valid only while the group has the epoch that it names, and thus the same primary and
// members. Other changes are skipped without an error: the reporter sees the group's epoch in its
// next map, and reports again if necessary.
//
// Errors: none.
#include <algorithm>
#include <map>

#include "mds/ops/groups.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

bool move(const Pool& pool, PlacementGroup& group, OsdId member, bool synced) {
  auto in = [member](const auto& list) { return std::ranges::find(list, member) != list.end(); };
  // A joining member leaves `complete` too, or it could return to `osds` without catching up. With
  // too few in sync no primary serves, so the report must be stale.
  const bool forgotten = !synced && pool.erasureCoded() && group.inSync() >= pool.needed() &&
                         std::erase(group.complete, member) != 0;
  if (in(group.joining)) {
    if (synced) {
      std::erase(group.joining, member);
      group.osds.push_back(member);
    }
    return true;
  }
  if (forgotten) return true;
  if (synced || !in(group.osds)) return false;
  std::vector<OsdId> before = group.osds;
  std::erase(group.osds, member);
  if (group.inSync() >= pool.needed()) return true;
  group.osds = std::move(before);
  return false;
}

}  // namespace

Result<void> groupReport(OpContext& ctx, capnp::List<schema::GroupChange>::Reader args) {
  const ClusterMap& before = ctx.cluster().map;
  std::map<std::pair<PoolId, PgIndex>, PlacementGroup> changed;
  for (auto change : args) {
    const std::pair key(PoolId(change.getPool()), PgIndex(change.getPg()));
    auto group = before.group(key.first, key.second);
    if (!group || (*group)->epoch.value != change.getEpoch()) continue;
    if (change.getKind() > schema::GroupChange::Kind::FAILED) continue;
    auto it = changed.find(key);
    PlacementGroup next = it == changed.end() ? **group : it->second;
    if (move(*before.pool(key.first), next, OsdId(change.getMember()),
             change.getKind() == schema::GroupChange::Kind::SYNCED))
      changed.insert_or_assign(key, std::move(next));
  }
  if (changed.empty()) return {};
  ClusterState& cluster = ctx.changeCluster();
  ClusterMap& map = cluster.map;
  ++map.epoch.value;
  for (auto& [key, next] : changed) {
    Pool& pool = map.pools.at(key.first);
    settle(cluster, pool, key.second, next, ctx.command().getRules());
    next.epoch = map.epoch;
    pool.pgs[key.second.value] = std::move(next);
  }
  return {};
}

}  // namespace cairn::mds::ops
