// The MDS may still apply a request that has timed out. If the request removes chunks, as a
// truncation does, any client that knows the old chunks could store data in a removed one. So until
// the outcome is known, this client starts no operation on the file, and keeps the write lease.
#include "client/core/file.h"
#include "common/logging/log.h"

namespace cairn::client {

void File::doubtChange(const Error& why) {
  const uint64_t since = core_.leases.since(ino_);
  if (why.code != Errc::kIo || core_.options.requestTimeout == Duration::zero() || since == 0)
    return;
  state_.doubtData();  // for the next lease, if this one is lost with its session
  // The pages stay for now: dirty ones could not be written back while the MDS does not answer.
  kernel_.attrsUntrue();
  if (std::exchange(doubtedUnder_, since) != since)
    core_.scope.spawn(keepResolving(shared_from_this(), core_.leases.useAgain(ino_)));
}

// `use` keeps the lease from being returned.
Task<void> File::keepResolving(std::shared_ptr<File> self, LeaseTable::Use use) {
  Core& core = self->core_;
  while (!use.lost() && self->changeInDoubt()) {
    const TimePoint deadline = core.env.reactor.now() + core.options.requestTimeout;
    auto resolved = co_await self->resolveDoubt(core.io.session());
    if (core.stop.isSet()) co_return;
    const bool timedOut = core.env.reactor.now() >= deadline;
    if (resolved || use.lost() || timedOut) continue;
    // The commit was refused, for example because the file is gone. Another one would be too.
    core.env.log.warning("the outcome of a change that timed out cannot be confirmed",
                         {{"inode", self->ino_.value}, {"reason", resolved.error().text()}});
    self->endDoubt();
    self->doubtAccess();
  }
}

// Each mutation acknowledges the earlier ones that this client has given up, and the MDS refuses an
// acknowledged mutation. So the reply to an empty commit shows the final outcome.
Task<Result<void>> File::resolveDoubt(SessionId session) {
  const TimePoint deadline = core_.env.reactor.now() + core_.options.requestTimeout;
  auto lock = co_await committing_.lock();
  if (!changeInDoubt()) co_return Result<void>{};
  if (core_.env.reactor.now() >= deadline)
    co_return fail(Errc::kIo, "the metadata server did not answer in time");
  CO_TRY(co_await commitOnly({.ino = ino_}, session));
  endDoubt();
  co_return Result<void>{};
}

void File::endDoubt() {
  doubtedUnder_ = 0;
  reservedSize_ = 0;
  foreignChange();
  kernel_.attrsUntrue();
}

// The kernel does not keep a page dirty if its write-back fails.
Error File::refusedInDoubt(const Writing& how, Error why) {
  if (how.fromMapping && changeInDoubt()) {
    recordLoss(why);
    noteUnstored();
  }
  return why;
}

}  // namespace cairn::client
