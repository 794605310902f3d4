// Puts out OSDs that have been down for too long, so that others take over their groups. They come
// back in automatically once they are up (comeUp). Skips an OSD that is up again, is in
// maintenance, was put out by an administrator, or was removed.
//
// This operation only changes the cluster map. mds/cluster/targets.cc chooses new OSDs, and
// osd/service/recovery.cc copies the data.
//
// Errors: none.
#include "mds/ops/groups.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> osdsLost(OpContext& ctx, capnp::List<uint32_t>::Reader args) {
  ClusterState& cluster = ctx.changeCluster();
  bool changed = false;
  for (uint32_t id : args) {
    auto it = cluster.map.osds.find(OsdId(id));
    if (it == cluster.map.osds.end() || it->second.up || !it->second.in) continue;
    if (it->second.inMaintenance()) continue;
    it->second.in = false;
    it->second.autoOut = changed = true;
  }
  if (changed) newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
