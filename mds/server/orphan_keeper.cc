#include "mds/server/orphan_keeper.h"

#include <algorithm>

namespace cairn::mds {
namespace {

constexpr size_t kOrphansAtOnce = 64;
constexpr uint32_t kChunksPerPurge = 1024;
// Delay between passes, so that one pass handles many removals.
constexpr Duration kPurgePause = 50ms;

}  // namespace

OrphanKeeper::OrphanKeeper(Env& env, StateMachine& state, Proposer& proposer,
                           const Sessions& sessions)
    : reactor_(env.reactor),
      state_(state),
      proposer_(proposer),
      sessions_(sessions),
      work_(env.reactor),
      stopped_(env.reactor) {}

void OrphanKeeper::stop() {
  stopped_.set();
  work_.set();
}

Task<void> OrphanKeeper::run() {
  while (!stopped_.isSet()) {
    co_await work_.wait();
    if (co_await stopped_.waitFor(kPurgePause)) break;
    work_.reset();
    passing_ = true;
    co_await pass();
    passing_ = false;
  }
}

Task<void> OrphanKeeper::pass() {
  InodeId after;
  while (!stopped_.isSet()) {
    auto batch = state_.orphans(after, kOrphansAtOnce);
    if (!batch || batch->empty()) break;
    after = batch->back().ino;
    // The releases share a flush of the log, to keep up with clients that remove in batches.
    std::vector<Task<Result<void>>> releases;
    for (const Orphan& orphan : *batch)
      for (SessionId session : orphan.holders)
        if (sessions_.surelyNotHolding(session, orphan.ino))
          releases.push_back(release(orphan.ino, session));
    auto results = co_await whenAll(reactor_, std::move(releases));
    for (const auto& released : results)
      if (!released) co_return;  // the log is closed: we stop
    for (const Orphan& orphan : *batch)
      if (!co_await purge(orphan.ino)) co_return;
    // A batch of held orphans never suspends, so let other work run.
    if (co_await stopped_.waitFor(1ms)) break;
  }
}

Task<Result<void>> OrphanKeeper::release(InodeId ino, SessionId session) {
  Draft draft;
  auto r = draft.mutation().initReleaseOrphan();
  r.setIno(ino.value);
  r.setSession(session.value);
  auto done = co_await proposer_.propose(std::move(draft));
  // Ignore "nothing to release" from the state machine; fail only if the log has stopped.
  if (!done && (done.error().code == Errc::kCanceled || done.error().retryable()))
    co_return fail(done.error());
  co_return Result<void>{};
}

Task<Result<void>> OrphanKeeper::purge(InodeId ino) {
  while (!stopped_.isSet()) {
    auto left = state_.orphans(InodeId{ino.value - 1}, 1);
    if (!left || left->empty() || left->front().ino != ino) break;
    if (!left->front().holders.empty() && !left->front().condemned) break;
    Draft draft;
    auto p = draft.mutation().initPurge();
    p.setIno(ino.value);
    p.setLimit(kChunksPerPurge);
    auto done = co_await proposer_.propose(std::move(draft));
    if (done) continue;
    if (done.error().code == Errc::kCanceled || done.error().retryable())
      co_return fail(done.error());
    break;
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds
