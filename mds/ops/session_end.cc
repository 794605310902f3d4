// Ends a closed or expired session: releases its orphans and deletes its stored replies. An expired
// client may still be running, so it is fenced: a new map epoch tells OSDs to refuse it. Ending an
// unknown (already ended) session succeeds and does nothing.
#include <algorithm>

#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

// The fence covers all ended sessions up to the highest expired id. That includes closed sessions,
// which send no more OSD requests. So its size depends only on the number of live sessions.
void fenceOff(OpContext& ctx, SessionId expired) {
  ClusterState& cluster = ctx.changeCluster();
  Fence& fence = cluster.map.fence;
  fence.below = std::max(fence.below, SessionId(expired.value + 1));
  fence.alive.clear();
  for (const auto& [id, session] : ctx.state().sessions)
    if (id < fence.below && id != expired) fence.alive.insert(fence.alive.end(), id);
  ++cluster.map.epoch.value;  // no group has reason to change
  cluster.fenceEpoch = cluster.map.epoch;
}

}  // namespace

Result<void> sessionEnd(OpContext& ctx, schema::SessionEnd::Reader args) {
  const SessionId session(args.getSession());
  const State& state = ctx.state();
  if (!state.sessions.contains(session)) return {};
  // Leave orphans without holders to purge, because their number is unbounded.
  for (const auto& [ino, heldBy] : state.orphans) {
    auto holders = heldBy;
    if (std::erase(holders, session) != 0) ctx.setOrphan(ino, std::move(holders));
  }
  if (args.getExpired()) fenceOff(ctx, session);
  ctx.endSession(session);
  return {};
}

}  // namespace cairn::mds::ops
