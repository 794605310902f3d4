// Marks OSDs up or down, according to the heartbeats that the leader received. Starts one new epoch
// if anything changed. An OSD stays up for its lease; only the leader knows when that ends.
//
// Errors: kNotFound (no such OSD).
#include "mds/ops/groups.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> osdState(OpContext& ctx, capnp::List<schema::OsdState>::Reader args) {
  ClusterState& cluster = ctx.changeCluster();
  bool changed = false;
  for (auto state : args) {
    auto it = cluster.map.osds.find(OsdId(state.getId()));
    if (it == cluster.map.osds.end())
      return fail(Errc::kNotFound, "there is no OSD " + std::to_string(state.getId()));
    OsdEntry& osd = it->second;
    if (osd.up == state.getUp()) continue;
    changed = true;
    if (state.getUp())
      comeUp(osd);
    else
      osd.up = false;
  }
  if (changed) newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
