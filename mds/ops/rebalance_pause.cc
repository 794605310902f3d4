// Pauses or resumes rebalancing (groups.h). Starts one new epoch if the setting changes.
//
// Errors: none.
#include "mds/ops/groups.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> rebalancePause(OpContext& ctx, bool paused) {
  if (ctx.cluster().map.rebalancePaused == paused) return {};
  ClusterState& cluster = ctx.changeCluster();
  cluster.map.rebalancePaused = paused;
  newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
