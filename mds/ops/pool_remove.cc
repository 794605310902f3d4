// Removes an unused pool; its id is never reused.
//
// Errors: kNotFound, kBusy (files or directories use it, or deleted chunks in it are still to be
// freed).
#include <string>

#include "mds/ops/groups.h"
#include "mds/ops/ops.h"
#include "mds/tiering/ops.h"

namespace cairn::mds::ops {

Result<void> poolRemove(OpContext& ctx, capnp::Text::Reader text) {
  const auto name = textOf(text);
  const Pool* pool = ctx.cluster().map.poolByName(name);
  if (pool == nullptr) return fail(Errc::kNotFound, "there is no pool '" + std::string(name) + "'");
  TRY(checkNoPolicyNames(ctx, *pool));
  const PoolId id = pool->id;
  const auto& uses = ctx.state().poolUse;
  const PoolUse use = uses.contains(id) ? uses.at(id) : PoolUse();
  if (use != PoolUse())
    return fail(Errc::kBusy, "pool " + std::string(name) + " is in use: by " +
                                 std::to_string(use.inodes) + " files and directories, " +
                                 std::to_string(use.chunks) + " chunks, and " +
                                 std::to_string(use.garbage) +
                                 " deleted chunks still to be freed; delete or move what uses it" +
                                 (ctx.state().trash.bins().empty() ? "" : ", also in the trash") +
                                 ": cairn pool migrate " + std::string(name) + " NEW");
  ClusterState& cluster = ctx.changeCluster();
  cluster.map.pools.erase(id);
  cluster.autoDomain.erase(id);
  newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
