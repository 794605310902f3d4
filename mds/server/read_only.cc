// Making a directory read-only, or writable again (mds/readonly/README.md).
#include "common/wire/cluster_key.h"
#include "mds/audit/auditor.h"
#include "mds/server/server.h"
#include "mds/state/versions.h"

namespace cairn::mds {

Task<Result<OutMessage>> Server::changeReadOnly(schema::MdsRequest::Reader request, RpcPeer& peer) {
  const auto m = request.getMutate();
  const bool sets = m.isReadonlySet();
  const InodeId dir{(sets ? m.getReadonlySet() : m.getReadonlyUnset()).getDir()};
  if (viewOf(dir) != 0) co_return fail(Errc::kReadOnly, "snapshots are always read-only");
  CO_TRY(auditor_->admits(m));
  Leases::Freeze freeze(leases_, callerOf(peer), [&](InodeId ino) {
    return (sets || readOnly_.covers(ino)) && state_.maybeBelow(ino, dir).value_or(true);
  });
  CO_TRY(co_await stopWriters(
      freeze, sets ? "the directory is not read-only" : "the directory is still read-only"));
  if (sets) readOnly_.beginSet(dir);  // no change of the tree may follow this command into the log
  KJ_DEFER(if (sets) readOnly_.endSet(dir));
  Draft draft(64 + Origin::kWords);
  draft.command().setMutation(m);
  Origin{request.getCaller(), peer.address(), peer.identity().key.id}.write(draft.command());
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  CO_TRY(readOnly_.load());
  if (sets) co_return answerOf({});
  co_return readOnly_.stillCovering(dir);
}

void Server::noteReadOnlyRule(SessionId session, schema::ReadOnlyRule rule, RpcPeer& peer) {
  if (rule == schema::ReadOnlyRule::EXEMPT && !peer.identity().key.checkRole(KeyRole::ADMIN))
    rule = schema::ReadOnlyRule::OBEYS;
  sessions_.setReadOnlyRule(session, rule);
}

Result<void> Server::checkWriteOpen(SessionId session, InodeId ino) {
  TRY(checkMayWrite(session, ino));
  return sessions_.ignoresReadOnly(session) ? Result<void>{} : readOnly_.check(ino);
}

}  // namespace cairn::mds
