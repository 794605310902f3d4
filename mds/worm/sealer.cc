#include "mds/worm/sealer.h"

#include <algorithm>
#include <set>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "mds/server/yield.h"
#include "mds/state/path_finder.h"

namespace cairn::mds {
namespace {

Task<void> endWaitsAfter(Duration time, Caller& waiter, Event& finished) {
  if (!co_await finished.waitFor(time)) waiter.leave();
}

}  // namespace

Sealer::Sealer(Env& env, StateMachine& state, Proposer& proposer, Leases& leases, Duration patience)
    : env_(env),
      state_(state),
      proposer_(proposer),
      leases_(leases),
      patience_(patience),
      sealed_(env.metrics.counter(
          "mds_sealed_files",
          "Files in write-once directories that the server has sealed by itself")) {}

Task<void> Sealer::run(Event& stopped, std::function<bool()> paused) {
  constexpr Duration kIdle = 500ms;
  resumedNs_ = env_.reactor.wallNow();
  caughtUp_ = env_.reactor.now();
  for (Duration rest = kIdle; !co_await stopped.waitFor(rest);) {
    const TimePoint start = env_.reactor.now();
    const bool waits = paused();
    if (const WallNs now = env_.reactor.wallNow(); waits || now < resumedNs_) resumedNs_ = now;
    const auto more = co_await visitQueues(stopped, waits);
    if (!more && failure_.empty() && !stopped.isSet())
      env_.log.warning("cannot seal files", {{"reason", more.error().text()}});
    failure_ = more ? "" : more.error().text();
    if (more && !*more) caughtUp_ = env_.reactor.now();
    // A backlog gets half of the server's time.
    rest = more.value_or(false) && !waits ? std::min<Duration>(env_.reactor.now() - start, kIdle)
                                          : kIdle;
  }
}

// Each queue gets one step, so a long or a failing one does not hold up the others.
Task<Result<bool>> Sealer::visitQueues(const Event& stopped, bool paused) {
  Result<bool> more = false;
  for (Result<InodeId> top = state_.worm().nextQueue({});; top = state_.worm().nextQueue(*top)) {
    CO_TRY(top);
    if (!*top || stopped.isSet()) co_return more;
    const auto left = co_await visitQueue(*top, paused);
    if (more && left.value_or(true)) more = left;
    co_await yieldToNetwork(env_.reactor);
  }
}

Task<Result<bool>> Sealer::visitQueue(InodeId top, bool paused) {
  constexpr size_t kEntriesAtOnce = 256;
  constexpr WallNs kClockSlackNs = Duration(1min).count();  // commands hide smaller steps back
  const WallNs now = env_.reactor.wallNow();
  const auto rule = state_.worm().rule(top);
  CO_TRY(rule);
  auto entries = state_.worm().entries(top, 0, now, kEntriesAtOnce);
  CO_TRY(entries);
  // An entry is too far ahead if the rule was shortened, or the clock was set back.
  const auto ahead =
      state_.worm().entries(top, now + rule->afterNs() + kClockSlackNs, INT64_MAX, kEntriesAtOnce);
  CO_TRY(ahead);
  if (paused || (entries->empty() && ahead->empty())) co_return !entries->empty();

  const auto sealed = co_await sealRipe(*entries, *rule);
  entries->insert(entries->end(), ahead->begin(), ahead->end());
  Draft draft(4 * entries->size());
  auto list = draft.mutation().initWormRequeue(static_cast<uint32_t>(entries->size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    const WormEntry& entry = (*entries)[i];
    list[i].setTop(top.value);
    list[i].setDueNs(entry.dueNs);
    list[i].setFile(entry.file.value);
    list[i].setDir(entry.dir.value);
  }
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  CO_TRY(sealed);
  co_return entries->size() >= kEntriesAtOnce;
}

// Concurrent seals share their recalls and the flushes of the log.
Task<Result<void>> Sealer::sealRipe(const std::vector<WormEntry>& entries, WormRule rule) {
  Caller waiter;
  std::vector<Task<Result<void>>> seals;
  std::set<InodeId> files;
  for (const WormEntry& entry : entries)
    if (isRipe(entry, rule).value_or(true) && files.insert(entry.file).second)
      seals.push_back(seal(entry, rule, waiter));  // reports the error of isRipe()
  // A claim that keeps waiting would cost a client that was just cut off its session.
  Event finished(env_.reactor);
  TaskScope timer(env_.reactor);
  timer.spawn(endWaitsAfter(patience_, waiter, finished));
  const auto outcomes = co_await whenAll(env_.reactor, std::move(seals));
  finished.set();
  co_await timer.join();
  for (const auto& outcome : outcomes) CO_TRY(outcome);
  co_return {};
}

Result<bool> Sealer::isRipe(const WormEntry& entry, const WormRule& rule) {
  const auto file = state_.inode(entry.file);
  if (!file && file.error().code == Errc::kStale) return false;
  TRY(file);
  if (file->changeVersion != entry.version || file->protection.sealed()) return false;
  const WallNs now = env_.reactor.wallNow();
  // The delay may have been raised since the last visit.
  if (file->ctimeNs <= now && file->ctimeNs > now - rule.afterNs()) return false;
  // An outage may have stopped the file's writer.
  if (now < resumedNs_ + rule.afterNs() / 2 || leases_.hasSilentHolder(entry.file, patience_))
    return false;
  const auto above = state_.worm().directoriesAbove(*file, entry.dir);
  TRY(above);
  return !above->empty();
}

Task<Result<void>> Sealer::seal(WormEntry entry, WormRule rule, Caller& waiter) {
  // A client commits its buffered writes before it returns a lease. That raises the change version.
  Leases::Claim claim(leases_, waiter, {}, ClaimKind::kChange, {entry.file});
  if (!claim.ready() && !co_await claim.wait()) co_return {};  // the next visit tries again
  const auto ripe = isRipe(entry, rule);
  CO_TRY(ripe);
  if (!*ripe) co_return {};
  Draft draft;
  draft.mutation().initWormSeal().setIno(entry.file.value);
  const auto done = co_await proposer_.propose(std::move(draft));
  // A removal or a rename may have come first in the log.
  if (!done && (done.error().code == Errc::kStale || done.error().code == Errc::kInvalid))
    co_return {};
  CO_TRY(done);
  ++sealed_;
  co_return {};
}

std::string Sealer::problem() const {
  if (!failure_.empty()) return "files in write-once directories are not being sealed: " + failure_;
  if (!caughtUp_ || env_.reactor.now() - *caughtUp_ < 15min) return {};
  return "the sealing of files in write-once directories has been behind for over 15 minutes; look "
         "for a silent or stalled client: cairn client ls";
}

Result<OutMessage> Sealer::list(InodeId after) {
  constexpr size_t kDirsInPage = 64;
  const auto tops = state_.worm().tops(after, kDirsInPage);
  TRY(tops);
  PathFinder paths(state_);
  OutMessage out;
  auto rows = out.body<schema::MdsReply>().initWormDirs(static_cast<uint32_t>(tops->size()));
  for (uint32_t i = 0; i < rows.size(); ++i) {
    const auto rule = state_.worm().rule((*tops)[i]);
    TRY(rule);
    const auto path = paths.shown(rule->top);
    TRY(path);
    rows[i].setPath(kj::arrayPtr(path->data(), path->size()).asBytes());
    auto shown = rows[i].initRule();
    shown.setDir(rule->top.value);
    shown.setKeepSec(rule->keepSec);
    shown.setAfterSec(rule->afterSec);
  }
  return out;
}

}  // namespace cairn::mds
