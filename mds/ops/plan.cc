#include "mds/ops/plan.h"

#include <array>

#include "mds/ops/groups.h"
#include "mds/ops/ops.h"
#include "mds/ops/osds.h"

namespace cairn::mds::ops {
namespace {

Result<void> planOsds(OpContext& ctx, ClusterMap& map, schema::Plan::Reader changes) {
  for (auto set : changes.getOsds()) TRY(changeOsd(map, set));
  for (uint32_t id : changes.getLost()) {
    const auto it = map.osds.find(OsdId(id));
    if (it == map.osds.end()) return fail(Errc::kNotFound, "there is no osd." + std::to_string(id));
    it->second.up = it->second.in = it->second.autoOut = false;
  }
  for (auto added : changes.getAdded()) {
    const OsdId id(ctx.counters().nextOsd++);
    OsdEntry& osd = map.osds[id];
    osd.id = id;
    osd.host = textOf(added.getHost());
    osd.rack = textOf(added.getRack());
    osd.deviceClass = added.getDeviceClass();
    osd.bytesTotal = added.getBytesTotal();
    osd.weight = weightOf(osd.bytesTotal);
    osd.up = osd.in = true;
  }
  return {};
}

void finishMoves(const Pool& pool, const std::vector<OsdId>& target, const std::set<OsdId>& lost,
                 PlacementGroup& group) {
  for (auto* list : {&group.osds, &group.complete})
    std::erase_if(*list, [&](OsdId id) { return lost.contains(id); });
  if (group.upToDate() < pool.needed()) {
    group = {};
    return;
  }
  // Members outside the target leave only if the target has the full width (groups.h).
  if (target.size() == pool.width()) group.osds.clear();
  for (OsdId id : target)
    if (std::ranges::count(group.osds, id) == 0) group.osds.push_back(id);
  group.joining.clear();
  group.complete.clear();
}

}  // namespace

Result<ClusterMap> plan(State& state, schema::Plan::Reader changes) {
  capnp::MallocMessageBuilder message;
  auto command = message.initRoot<schema::Command>();
  command.setRules(kCommandRules);
  std::array<capnp::word, 64> scratch{};
  // The operations below change only the context, and the context is never finished.
  OpContext ctx(state, command, {scratch.data(), scratch.size()});
  ClusterState& cluster = ctx.changeCluster();
  cluster.map.rebalancePaused = false;
  TRY(planOsds(ctx, cluster.map, changes));
  newEpoch(ctx, cluster);
  for (auto set : changes.getPools()) TRY(poolSet(ctx, set));
  for (auto create : changes.getCreated()) TRY(poolCreate(ctx, create));

  std::set<OsdId> lost;
  for (const auto& [id, osd] : cluster.map.osds)
    if (!osd.up && !osd.in) lost.insert(id);
  for (auto& [id, pool] : cluster.map.pools)
    for (size_t i = 0; i < pool.pgs.size(); ++i)
      finishMoves(pool, cluster.targets.at(id)[i], lost, pool.pgs[i]);
  return std::move(cluster.map);
}

}  // namespace cairn::mds::ops
