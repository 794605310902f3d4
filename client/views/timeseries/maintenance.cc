#include "client/views/timeseries/maintenance.h"

#include "client/core/quota_usage.h"
#include "client/views/timeseries/compaction.h"
#include "client/views/timeseries/names.h"
#include "common/logging/log.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr const char* kCompactionLock = "lock";
// An attribute of the lock file needs no room in the pool or in a quota.
constexpr const char* kForfeitXattr = "user.cairn.forfeit";
constexpr Duration kPollInterval = 5s, kIdleInterval = 1h, kLockRetry = 50ms;
constexpr Duration kMaxLogAge = 2h;
constexpr Duration kRewriteRetry = 1h;     // an attempt without enough room fills the pool
constexpr Duration kPublishInterval = 1s;  // many small jobs share a manifest

bool failedWith(const Result<void>& result, Errc code) {
  return !result && result.error().code == code;
}

std::set<Day> daysWithDeletions(const Segments& segments) {
  std::set<Day> found;
  for (const auto& [log, segment] : segments)
    for (const auto& [series, days] : segment->deletions())
      for (const auto& [day, ordinal] : days) found.insert(day);
  return found;
}

}  // namespace

Maintenance::Maintenance(Store& store, OwnFiles& own)
    : store_(store),
      own_(own),
      env_(store.files.env),
      task_(env_.reactor),
      woken_(env_.reactor),
      working_(env_.reactor) {}

void Maintenance::schedule() {
  scheduled_ = true;
  if (task_.size() == 0 && !store_.closing.isSet()) task_.spawn(loop());
}

void Maintenance::wake() {
  schedule();
  woken_.set();
}

Task<void> Maintenance::stop() {
  woken_.set();
  co_await task_.join();
}

Task<void> Maintenance::loop() {
  Settings applied;
  TimePoint lastPass = env_.reactor.now();
  while (true) {
    co_await woken_.waitFor(kPollInterval);
    if (store_.closing.isSet()) co_return;
    woken_.reset();
    auto done = co_await own_.reloadSettings();
    if (done && (scheduled_ || applied != own_.settings() ||
                 env_.reactor.now() > lastPass + kIdleInterval)) {
      scheduled_ = false;
      applied = own_.settings();
      lastPass = env_.reactor.now();
      done = co_await pass(false);
    }
    if (done) continue;
    scheduled_ = true;
    if (failedWith(done, Errc::kWouldBlock)) continue;
    ++failures_;
    const Error former = std::exchange(lastFailure_, done.error());
    // The mount has ended, or the view was removed.
    if (failedWith(done, Errc::kCanceled) || failedWith(done, Errc::kStale)) co_return;
    if (former.text() != lastFailure_.text())
      env_.log.warning("a time series view cannot be compacted",
                       {{"inode", store_.files.directory.value}, {"reason", lastFailure_.text()}});
  }
}

Task<Result<uint64_t>> Maintenance::openLog() {
  const uint64_t failuresBefore = failures_;
  while (true) {
    auto log = co_await store_.log.openLog();
    if (log || log.error().code != Errc::kBusyTryLater) co_return log;
    if (failures_ != failuresBefore) co_return fail(lastFailure_);
    wake();
    if (co_await store_.closing.waitFor(kLockRetry)) co_return fail(Errc::kCanceled);
  }
}

Task<Result<void>> Maintenance::compact() {
  while (true) {
    CO_TRY(co_await own_.reloadSettings());
    auto done = co_await pass(true);
    if (!failedWith(done, Errc::kWouldBlock)) co_return done;
    if (co_await store_.closing.waitFor(kLockRetry)) co_return fail(Errc::kCanceled);
  }
}

Circumstances Maintenance::circumstances(bool thorough) const {
  const auto clocks = std::ranges::minmax({store_.files.fs.mdsTimeNs(), env_.reactor.wallNow()});
  return {.settings = own_.settings(),
          .nowMs = clocks.min / 1'000'000,
          .skewMs = (clocks.max - clocks.min) / 1'000'000,
          .thorough = thorough,
          .damagedDays = damagedDays_,
          .firstUnsettledDay = firstUnsettledDay_,
          .indexMayShrink = store_.catalog().retirements != shrunkRetirements_,
          .noRoomForIndex = env_.reactor.now() < noIndexRewriteBefore_,
          .noRoomForBlocks = env_.reactor.now() < noBlockRewriteBefore_,
          .forfeit = forfeit_};
}

bool Maintenance::hasSealedLog() const {
  return store_.catalog().firstLog < store_.log.position().log;
}

bool Maintenance::shouldSeal(const Circumstances& now) const {
  const storage::LogPosition end = store_.log.position();
  const auto open = store_.segments().find(end.log);
  if (open == store_.segments().end()) return false;
  const Day oldest = dayOf(std::min(open->second->times().fromMs, kMaxTimeMs));
  const Duration age(store_.files.fs.mdsTimeNs() - store_.log.createdAt());
  return now.thorough || age > kMaxLogAge || expired(oldest, now.settings.retentionMs, now.nowMs) ||
         end.offset > logAllowance(now.settings) ||
         nextRetentionJob(store_.catalog(),
                          now);  // deletions in the log may make it needless
}

Task<Result<void>> Maintenance::pass(bool thorough) {
  ++waitingPasses_;
  auto guard = co_await working_.lock();
  --waitingPasses_;
  if (thorough) noIndexRewriteBefore_ = noBlockRewriteBefore_ = {};
  CO_TRY(co_await store_.refresh());
  CO_TRY(co_await loadForfeit());
  const Circumstances now = circumstances(thorough);
  if (!thorough && !hasSealedLog() && !shouldSeal(now) && !nextJob(store_.catalog(), now))
    co_return Result<void>{};
  auto lock = co_await store_.files.lock(kCompactionLock);
  CO_TRY(lock);
  CO_TRY(co_await loadForfeit());  // the former holder of the lock may have changed it
  auto done = co_await workUnder((*lock)->handle, thorough);
  if (!done && done.error().outOfSpace()) CO_TRY(co_await removeEarly(done.error().code, *lock));
  if (done && !nextRetentionJob(store_.catalog(), {.settings = {}, .forfeit = forfeit_}))
    done = co_await storeForfeit({}, *lock);
  auto cleaned = co_await store_.manifest.removeLeftovers((*lock)->handle);
  co_return done ? cleaned : done;
}

// Removes expired blocks when there is no room for a manifest. Their days give EIO until the next
// pass stores one. That pass seals a log, and a quota counts a sealed log with its full size. So
// under a quota the blocks stay until their removal makes that much room. The estimate of the
// room ignores any usage above the limit.
Task<Result<void>> Maintenance::removeEarly(Errc shortage, storage::FilePtr lock) {
  CO_TRY(co_await store_.refresh());
  const Expendable expendable = expendableBlocks(store_.catalog(), circumstances(false),
                                                 daysWithDeletions(store_.segments()));
  if (expendable.blocks.empty()) co_return {};
  storage::Files& files = store_.files;
  if (shortage == Errc::kQuota) {
    auto room = co_await bytesLeftFor(files.fs, files.directory, files.owner.uid, files.owner.gid);
    CO_TRY(room);
    for (const TableId table : expendable.blocks)
      if (auto attr = co_await files.fs.lookup(files.directory, storage::tableName(table)))
        *room += attr->size;
    if (*room <= store_.geometry.logs.logBytes) co_return {};
  }
  CO_TRY(co_await storeForfeit(expendable.forfeit, lock));
  for (const TableId table : expendable.blocks)
    CO_TRY(co_await files.remove(storage::tableName(table), lock->handle));
  co_return {};
}

Task<Result<void>> Maintenance::loadForfeit() {
  forfeit_ = {};
  auto file = co_await store_.files.fs.lookup(store_.files.directory, kCompactionLock);
  if (!file && file.error().code == Errc::kNotFound) co_return {};
  CO_TRY(file);
  auto value = co_await store_.files.fs.getxattr(file->ino, kForfeitXattr);
  if (!value && value.error().code == Errc::kNoAttribute) co_return {};
  CO_TRY(value);
  Decoder in(*value);
  const Forfeit stored{static_cast<Day>(in.upTo(kLastDay)), static_cast<Day>(in.upTo(kLastDay))};
  if (in.good() && in.atEnd()) forfeit_ = stored;
  co_return {};
}

Task<Result<void>> Maintenance::storeForfeit(Forfeit forfeit, storage::FilePtr lock) {
  if (forfeit == forfeit_) co_return {};
  std::string value;
  storage::putVarint(value, forfeit.samplesBefore);
  storage::putVarint(value, forfeit.rollupsBefore);
  CO_TRY(co_await store_.files.fs.setxattr(lock->attr.ino, kForfeitXattr, value, 0, false));
  forfeit_ = forfeit;
  co_return {};
}

Task<Result<void>> Maintenance::workUnder(std::shared_ptr<Handle> lock, bool thorough) {
  // A thorough pass would never end beside a busy writer. If a log fills up meanwhile, the pass
  // only finishes retention, and erases what was deleted before the pass began.
  bool overtaken = false;
  std::set<TableId> runsToPurge;
  // Steady deletions must not put off the size limit for ever. So a pass shrinks the index again
  // only after the oldest day has gone.
  std::optional<Day> oldestDayAtShrink;
  const auto current = [&] {
    Circumstances now = circumstances(thorough && !overtaken);
    if (overtaken) now.runsToPurge = runsToPurge;
    if (oldestDayAtShrink && store_.catalog().days.contains(*oldestDayAtShrink))
      now.indexMayShrink = false;
    return now;
  };
  const auto finished = [&] { return overtaken && !nextRequiredJob(store_.catalog(), current()); };
  for (bool firstRound = true;; firstRound = false) {
    CO_TRY(co_await store_.refresh());
    overtaken = overtaken || (thorough && !firstRound && hasSealedLog());
    // A background pass may not end beside a busy writer either, so it gives way to compact().
    if (finished() || (!thorough && !firstRound && waitingPasses_ != 0)) break;
    // A writer learns of closed days when it enters a log. Until then it accepts samples for them,
    // and those samples belong into the roll-ups.
    const Day firstOpenDay = store_.catalog().firstOpenDay;
    if (firstOpenDay > std::max(firstUnsettledDay_, store_.catalog().firstRawDay) ||
        (firstRound && shouldSeal(current()))) {
      CO_TRY(co_await store_.log.seal(store_.log.position().log));
      CO_TRY(co_await store_.refresh());
    }
    // Logs that fill up meanwhile wait for the next round, so that merges get their turn.
    for (const uint64_t openLog = store_.log.position().log; store_.catalog().firstLog < openLog;)
      CO_TRY(co_await flushLog(lock));
    firstUnsettledDay_ = firstOpenDay;
    if (thorough && firstRound) runsToPurge = runsWithDeletions(store_.catalog());
    CO_TRY(co_await own_.reloadSettings());
    if (finished()) break;  // the logs have brought new deletions
    const Circumstances now = current();
    const auto job = nextJob(store_.catalog(), now);
    if (!job) co_return Result<void>{};
    if (job->kind == Job::kShrinkIndex) {
      oldestDayAtShrink = store_.catalog().days.begin()->first;
      CO_TRY(co_await shrinkIndex(lock));
    } else {
      CO_TRY(co_await runJobs(lock, now));
    }
  }
  wake();
  co_return Result<void>{};
}

Task<Result<void>> Maintenance::flushLog(std::shared_ptr<Handle> lock) {
  Compaction compaction(store_, std::move(lock));
  CO_TRY(co_await compaction.flushLog());
  CO_TRY(co_await compaction.publish());
  co_return co_await store_.refresh();
}

// The index keeps a retired name for up to LogLimits::maxLogs more logs. A quiet view takes days to
// use them, so they are sealed here, even if they are empty.
Task<Result<void>> Maintenance::shrinkIndex(std::shared_ptr<Handle> lock) {
  const uint64_t retirements = store_.catalog().retirements;
  const uint64_t untilLog =
      store_.catalog().retired.empty() ? 0 : store_.catalog().retired.rbegin()->first;
  while (store_.catalog().firstLog < untilLog) {
    if (hasSealedLog()) {
      CO_TRY(co_await flushLog(lock));
      continue;
    }
    const uint64_t log = store_.log.position().log;
    CO_TRY(co_await store_.files.findOrCreate(storage::logName(log)));
    CO_TRY(co_await store_.log.seal(log));
    CO_TRY(co_await store_.refresh());
  }
  Compaction compaction(store_, std::move(lock));
  auto done = co_await compaction.run({Job::kShrinkIndex});
  if (done) done = co_await compaction.publish();
  // A damaged index cannot shrink. The next pass applies the size limit without that.
  if (done || failedWith(done, Errc::kCorrupt)) shrunkRetirements_ = retirements;
  noteOutcome(Job::kShrinkIndex, done);
  co_return done;
}

void Maintenance::noteOutcome(Job::Kind job, const Result<void>& outcome) {
  if (outcome || !outcome.error().outOfSpace()) return;
  const TimePoint retry = env_.reactor.now() + kRewriteRetry;
  if (job == Job::kMergeIndex || job == Job::kShrinkIndex) noIndexRewriteBefore_ = retry;
  if (job == Job::kMergeWindow || job == Job::kRollUp) noBlockRewriteBefore_ = retry;
}

Task<Result<void>> Maintenance::runJobs(std::shared_ptr<Handle> lock, Circumstances now) {
  Compaction compaction(store_, std::move(lock));
  const TimePoint deadline = env_.reactor.now() + kPublishInterval;
  std::set<Job::Kind> finished;
  while (const auto job = nextJob(compaction.catalog(), now)) {
    if (job->kind == Job::kShrinkIndex) break;  // see workUnder()
    auto done = co_await compaction.run(*job);
    if (job->kind != Job::kMergeIndex &&
        (failedWith(done, Errc::kCorrupt) || failedWith(done, Errc::kStale))) {
      // This fails if the lock is lost. Then a missing table is the work of the next compactor.
      CO_TRY(co_await compaction.publish());
      env_.log.error("a day of a time series view is damaged, and is not compacted",
                     {{"day", dayName(job->day)}, {"reason", done.error().text()}});
      damagedDays_.insert(job->day);
      co_return Result<void>{};
    }
    // The jobs so far may free room.
    if (!finished.empty() && !done && done.error().outOfSpace()) break;
    noteOutcome(job->kind, done);
    CO_TRY(done);
    finished.insert(job->kind);
    if (job->kind == Job::kDropDay) now.indexMayShrink = true;  // publish() may retire series
    if (job->kind == Job::kCloseDays || env_.reactor.now() > deadline) break;
  }
  auto published = co_await compaction.publish();
  for (const Job::Kind job : finished) noteOutcome(job, published);
  co_return published;
}

}  // namespace cairn::client::views::timeseries
