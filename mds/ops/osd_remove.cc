// Removes an OSD from the map permanently. Its id is never reused, not even if its store registers
// again.
//
// Errors: kNotFound, kBusy (the OSD is up, or a group may need its data).
// `force` overrides this for groups whose other members also hold every acknowledged write: one
// copy, or enough distinct shards. `loseData` overrides it for groups that lose their data: they
// restart empty, and clients get errors for written chunks. `loseData` is also required if a group
// has blocks that are damaged on all other members.
#include <algorithm>
#include <string>
#include <utility>

#include "mds/ops/groups.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

bool drop(std::vector<OsdId>& list, OsdId id) {
  return std::erase(list, id) != 0;
}

// True if the OSD still has the group's data from its time as a member.
bool holds(const ClusterState& cluster, const Pool& pool, PgIndex index, OsdId id) {
  const PlacementGroup& group = pool.pgs[index.value];
  const auto away = cluster.away.find({pool.id, index});
  auto in = [id](const auto& list) { return std::ranges::find(list, id) != list.end(); };
  return in(group.osds) || in(group.complete) || (away != cluster.away.end() && in(away->second));
}

// Of the damaged groups, how many may have their last good copy on the OSD.
size_t lastCopies(const ClusterState& cluster, OsdId id,
                  capnp::List<schema::GroupName>::Reader damaged) {
  size_t n = 0;
  for (auto group : damaged) {
    const Pool* pool = cluster.map.pool(PoolId{group.getPool()});
    if (pool != nullptr && group.getPg() < pool->pgs.size())
      n += holds(cluster, *pool, PgIndex{group.getPg()}, id) ? 1 : 0;
  }
  return n;
}

std::string whyKept(const std::string& name, size_t groups) {
  return name + " may hold the last good copy of blocks that are damaged elsewhere, in " +
         std::to_string(groups) +
         " placement groups. If all groups are available and `cairn fsck` lists no damage, "
         "repaired blocks are still being checked: try again in a minute. Otherwise start it and "
         "the other OSDs that are down. If its disk is gone for good, use --force or, if that is "
         "refused, --lose-data";
}

}  // namespace

Result<void> osdRemove(OpContext& ctx, schema::OsdRemove::Reader args) {
  const OsdId id(args.getId());
  const std::string name = "osd." + std::to_string(id.value);
  const OsdEntry* osd = ctx.cluster().map.osd(id);
  if (osd == nullptr) return fail(Errc::kNotFound, "there is no " + name);
  if (osd->up)
    return fail(Errc::kBusy, name + " is up: put it out (cairn osd out " +
                                 std::to_string(id.value) +
                                 "), wait until it holds nothing, and stop its daemon first");
  ClusterState& cluster = ctx.changeCluster();
  if (const size_t last = lastCopies(cluster, id, args.getDamaged());
      last > 0 && !args.getLoseData())
    return fail(Errc::kBusy, whyKept(name, last));
  const MapEpoch next(cluster.map.epoch.value + 1);
  size_t needed = 0, lost = 0;
  std::string pools;
  for (auto& [poolId, pool] : cluster.map.pools) {
    size_t here = 0;
    for (PlacementGroup& group : pool.pgs) {
      const bool member = drop(group.osds, id);
      if (!drop(group.complete, id) && !member) continue;
      ++here;
      if (group.upToDate() < pool.needed()) {
        ++lost;
        group = {};
        group.emptied = next;
        cluster.away.erase({poolId, PgIndex(static_cast<uint32_t>(&group - pool.pgs.data()))});
      }
      // It was the last in-sync member. A group with an empty list would look like a new one.
      if (group.osds.empty()) group.osds = std::exchange(group.complete, {});
      group.epoch = next;
    }
    if (here == 0) continue;
    needed += here;
    pools += (pools.empty() ? "" : ", ") + pool.name;
  }
  if (lost > 0 && !args.getLoseData())
    return fail(Errc::kBusy, name + " holds data that " + std::to_string(lost) +
                                 " placement groups of " + pools +
                                 " cannot do without: their data would be lost; start its daemon "
                                 "again, or, if its disk is gone for good, use --lose-data");
  if (needed > 0 && !args.getForce() && !args.getLoseData())
    return fail(Errc::kBusy, name + " may be needed by " + std::to_string(needed) +
                                 " placement groups of " + pools +
                                 ", whose members are down: start those members or this OSD again, "
                                 "or, if this OSD is gone for good, use --force");
  cluster.map.osds.erase(id);
  newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
