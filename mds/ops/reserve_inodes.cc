// Reserves inode numbers for a session's batches. The rest of its previous range is never used.
//
// Errors: kInvalid (the count), kSessionExpired.
#include "common/base/batch_limits.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> reserveInodes(OpContext& ctx, uint32_t count) {
  if (count == 0 || count > kMaxReservedInodes)
    return fail(Errc::kInvalid,
                "a session reserves 1 to " + std::to_string(kMaxReservedInodes) + " inode numbers");
  const auto found = ctx.state().sessions.find(ctx.session());
  if (found == ctx.state().sessions.end()) return fail(Errc::kSessionExpired);
  SessionInfo session = found->second.info;
  session.reservedFrom = InodeId{ctx.counters().nextInode};
  session.reservedTo = InodeId{ctx.counters().nextInode += count};
  ctx.reply().setId(session.reservedFrom.value);
  ctx.putSession(std::move(session));
  return {};
}

}  // namespace cairn::mds::ops
