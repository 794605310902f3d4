// Records that the metadata went back to an earlier state. New sessions get the number of the
// timeline, so a client can tell a restore from an ordinary expiry of its session.
#include "mds/expiry/ops.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> newTimeline(OpContext& ctx) {
  // A counter would repeat its value if one dump is restored twice.
  ctx.state().putTimeline(static_cast<uint64_t>(ctx.timeNs()));
  // The dump lacks later reads, and may have a rule that was unset since.
  return restartExpiry(ctx);
}

}  // namespace cairn::mds::ops
