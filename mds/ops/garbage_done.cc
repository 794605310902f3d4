// Dequeues chunks whose space the OSDs have freed. Positions that are not in the queue are ignored,
// because a new leader may repeat its predecessor's command.
#include "mds/ops/ops.h"
#include "mds/state/records.h"

namespace cairn::mds::ops {

Result<void> garbageDone(OpContext& ctx, capnp::List<uint64_t>::Reader args) {
  for (uint64_t seq : args) {
    auto chunk = ctx.state().garbage(seq);
    TRY(chunk);
    if (!*chunk) continue;
    ctx.countUse((*chunk)->pool, {.garbage = -1});
    ctx.state().eraseGarbage(seq);
    --ctx.counters().counts.garbage;
  }
  return {};
}

}  // namespace cairn::mds::ops
