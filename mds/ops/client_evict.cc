// Changes nothing. The command exists so that the audit trail records an eviction and its
// administrator. The leader then expires the session (mds/server/clients.cc).
//
// Errors: kNotFound (no such session).
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> clientEvict(OpContext& ctx, SessionId session) {
  if (ctx.state().sessions.contains(session)) return {};
  return fail(Errc::kNotFound, "there is no client " + std::to_string(session.value) +
                                   "; list the clients with: cairn client ls");
}

}  // namespace cairn::mds::ops
