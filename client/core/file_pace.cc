// Writing over a slow link, or to slow OSDs (README.md, "Slow flushes").
#include "client/core/file.h"

namespace cairn::client {

// A file waits only for its own flushes. Otherwise the data for one unreachable OSD would use up
// the allowance, and stop the writers of all files.
Task<void> File::awaitAllowance() {
  while (core_.budget.usedBytes() >= core_.flushRate.allowanceBytes()) {
    // A sequential writer keeps the window that it is filling.
    if (dirty_.idleBytes() > kPieceSize) pushOut();
    if (flushesInFlight_ == 0 || co_await unwanted()) break;
    co_await flushed_.event().waitFor(TokenBucket::kCheckEvery);
  }
}

// The data for one unreachable OSD can fill the buffer. Other files then write without it. Dirty
// mapped pages may overfill it while they are being dropped, because no more of them can follow.
bool File::passesFullBuffer(bool fromMapping) const {
  if (!fromMapping) return core_.budget.stalled() && flushesInFlight_ == 0;
  return !core_.leases.standing() || (core_.budget.stalled() && core_.leases.dropping(ino_));
}

Task<void> File::reportProgress(SessionId session) {
  constexpr Duration kReportEvery = 10s;  // the MDS waits for 60 s
  const auto recalledAt = core_.leases.recalledAt(ino_);
  if (!recalledAt) co_return;
  const TimePoint now = core_.env.reactor.now();
  if (now - std::max(*recalledAt, progressReportedAt_) < kReportEvery) co_return;
  progressReportedAt_ = now;
  // The commit has no size, because earlier bytes may still be in flight. If its error lasts, the
  // final commit reports it.
  (void)co_await commitOnly({.ino = ino_}, session);
}

}  // namespace cairn::client
