#include "mds/group/leader.h"

#include "common/logging/log.h"

namespace cairn::mds {
namespace {

// Commands that are kept for a follower while it receives a copy of the database.
constexpr uint64_t kMostKeptBytes = kGiB;
constexpr int kSlowDiskTimeouts = 4;

// Not kNotLeader: the next leader may still commit the command.
std::unexpected<Error> deposed() {
  return fail(Errc::kUnavailable, "this metadata server does not lead any more");
}

}  // namespace

void Term::end(const std::string& reason) {
  if (ended.isSet()) return;
  env.log.info("leadership ends", {{"epoch", record.epoch}, {"reason", reason}});
  ended.set();
  progress.fire();
  review.fire();
}

Leader::Leader(Env& env, const MemberOptions& options, Replica& replica, Arbiter& arbiter,
               HandoverBackoff& backoff, std::function<void()> onConfirmed)
    : term_{.env = env,
            .options = options,
            .replica = replica,
            .onConfirmed =
                [this, then = std::move(onConfirmed)] {
                  countMutedTime();
                  then();
                }},
      log_(replica.log()),
      roster_(term_, arbiter),
      assigned_(log_.last()),
      scope_(env.reactor) {
  scope_.spawn(commitAll());
  scope_.spawn(watchDisk());
  if (!options.preferred) scope_.spawn(yieldToPreferred(backoff));
}

Task<void> Leader::close() {
  co_await roster_.close();
  co_await scope_.join();
}

void Leader::countMutedTime() {
  const TimePoint now = term_.env.reactor.now();
  if (now > mutedFrom_) muted_ += now - mutedFrom_;
  mutedFrom_ = std::max(now, roster_.permittedUntil());
}

Duration Leader::takeMutedTime() {
  countMutedTime();
  return std::exchange(muted_, {});
}

Task<bool> Leader::inherit() {
  const GroupTiming longest = term_.record.timing, own = term_.options.timing();
  const Duration longer =
      std::max(longest.osdLease - own.osdLease, longest.clientLease - own.clientLease);
  if (longer > 0s) co_await term_.ended.waitFor(longer * 5 / 4);
  roster_.oldLeasesOver = true;
  // Waits even if all entries are applied: a follower may show that this log is an old copy.
  const auto stored = [this](const FollowerLink& link) { return link.has(assigned_); };
  while (!term_.ended.isSet() &&
         (term_.replica.applied().index < assigned_ || !roster_.allNeeded(stored)))
    co_await term_.progress.wait();
  takeMutedTime();  // the Server's timeouts have not begun
  co_return !term_.ended.isSet();
}

Task<Result<LogIndex>> Leader::append(Buffer command) {
  if (term_.ended.isSet()) co_return deposed();
  if (command.size() > log_.maxCommandBytes())
    co_return fail(Errc::kTooBig, "a command of " + std::to_string(command.size()) +
                                      " bytes does not fit the command log");
  const LogIndex index(++assigned_);
  queued_.push_back({term_.record.epoch, std::string(asText(command.bytes()))});
  Event done(term_.env.reactor);
  waiting_.push_back(&done);
  term_.progress.fire();
  co_await done.wait();
  if (term_.replica.failed().isSet() || term_.replica.state().applied() < index)
    co_return deposed();
  co_return index;
}

Task<void> Leader::commitAll() {
  const auto stored = [this](const FollowerLink& link) { return link.has(log_.last()); };
  while (!term_.ended.isSet()) {
    const bool pending = term_.replica.applied().index < log_.last();
    Result<void> done;
    if (pending && roster_.allNeeded(stored))
      done = applyBatch();
    else if (!pending && !queued_.empty())
      done = co_await writeBatch();
    else
      co_await term_.progress.wait();
    if (!done) term_.end(done.error().text());
  }
  for (Event* done : std::exchange(waiting_, {})) done->set();
}

Task<Result<void>> Leader::writeBatch() {
  std::vector<LogEntry> batch;
  for (uint64_t bytes = 0; !queued_.empty() && bytes < log_.batchBytes(); queued_.pop_front()) {
    bytes += queued_.front().command.size();
    batch.push_back(std::move(queued_.front()));
  }
  term_.newEntries.fire();  // the links run once the write below has suspended
  writingSince_ = term_.env.reactor.now();
  auto written = co_await term_.replica.write(log_.last() + 1, std::move(batch), log_.last());
  writingSince_.reset();
  co_return written;
}

Result<void> Leader::applyBatch() {
  TRY(term_.replica.apply(log_.last(), onCommitted_));
  for (; waiting_.size() > queued_.size(); waiting_.pop_front()) waiting_.front()->set();
  uint64_t needed = log_.last();
  for (const FollowerLink& link : roster_.links()) needed = std::min(needed, link.needsFrom());
  log_.forget(needed, term_.options.catchUpBytes);
  log_.forget(log_.last(), kMostKeptBytes);
  term_.progress.fire();
  return {};
}

Task<Result<void>> Leader::shareFiles(FileArea area) {
  const auto i = std::to_underlying(area);
  const uint64_t version = ++term_.filesWanted[i];
  const TimePoint patientUntil = term_.env.reactor.now() + 2 * term_.options.timeout;
  term_.newFiles.fire();
  while (!term_.ended.isSet()) {
    if (roster_.allNeeded([&](const FollowerLink& link) { return link.files(i) >= version; })) {
      roster_.filesShared[i] = std::max(roster_.filesShared[i], version);
      co_return Result<void>{};
    }
    // A follower that has failed may be one that the group cannot take out.
    if (!roster_.allNeeded([&](const FollowerLink& link) { return !link.filesFail(i); }) &&
        term_.env.reactor.now() >= patientUntil)
      co_return fail(Errc::kIo, "the files cannot be copied to another metadata server");
    co_await term_.progress.wait();
  }
  co_return deposed();
}

// Heartbeats go on while a disk hangs or fills, so the followers would not take over by themselves.
Task<void> Leader::watchDisk() {
  const Duration slow = kSlowDiskTimeouts * term_.options.timeout;
  const uint64_t low = term_.options.lowSpaceBytes();
  while (!co_await term_.ended.waitFor(term_.record.timing.heartbeat())) {
    const FollowerLink* next = roster_.successor();
    if (next == nullptr) continue;
    if (writingSince_ && term_.env.reactor.now() >= *writingSince_ + slow && next->has(log_.last()))
      term_.end("the disk of " + next->member.label() + " is much faster");
    if (term_.replica.freeBytes() < low && next->canRelieve())
      term_.end(next->member.label() + " has more free space");
  }
}

Task<void> Leader::yieldToPreferred(HandoverBackoff& backoff) {
  Reactor& reactor = term_.env.reactor;
  backoff.noteTakeover(reactor.now());
  while (!co_await term_.ended.waitFor(term_.record.timing.heartbeat())) {
    const FollowerLink* next = roster_.successor();
    if (next == nullptr || next->preferredFor() < backoff.wait() || !roster_.mayAnswer()) continue;
    backoff.noteHandover(reactor.now());
    term_.end(next->member.label() + " is preferred");
  }
}

}  // namespace cairn::mds
