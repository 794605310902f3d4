// Runs compaction and retention in the background, in every process that writes to a view. The lock
// `.cairn/lock` lets only one process at a time do this work. One reactor thread.
#pragma once

#include "client/views/timeseries/compaction_plan.h"
#include "client/views/timeseries/own_files.h"

namespace cairn::client::views::timeseries {

class Maintenance {
 public:
  Maintenance(Store& store, OwnFiles& own);

  // Makes the background task look for work within 5 seconds. Afterwards, the task looks for work
  // once an hour, and whenever the settings change.
  void schedule();
  // Like schedule(), but the task looks for work at once.
  void wake();
  // Like SharedLog::openLog(), returns the number of the log to which the caller should append. If
  // too many logs await compaction (LogLimits::maxLogs), this call waits for a compaction instead
  // of returning kBusyTryLater. If that compaction fails, the call returns the compaction's error.
  Task<Result<uint64_t>> openLog();
  // Compacts everything that was written before the call, as far as possible. If writers fill a log
  // during the call, the call does less:
  //   - It still applies retention, and still erases the samples that were deleted before the call.
  //   - It leaves other merges to the background task.
  //   - It may also leave the size limit (Settings::maxBytes) to the background task. This happens
  //     if the compacted data still holds samples that were deleted during the call. Those samples
  //     must be erased before the limit is enforced.
  Task<Result<void>> compact();
  // Requires: `Store::closing` is set.
  Task<void> stop();

 private:
  Task<void> loop();
  // Errors: kWouldBlock if another process has the lock.
  Task<Result<void>> pass(bool thorough);
  Task<Result<void>> workUnder(std::shared_ptr<Handle> lock, bool thorough);
  Task<Result<void>> removeEarly(Errc shortage, storage::FilePtr lock);
  Task<Result<void>> loadForfeit();
  Task<Result<void>> storeForfeit(Forfeit forfeit, storage::FilePtr lock);
  Task<Result<void>> flushLog(std::shared_ptr<Handle> lock);
  Task<Result<void>> shrinkIndex(std::shared_ptr<Handle> lock);
  // If `job` ran out of space while it rewrote the index, puts off the next rewrite of the index.
  // Does the same for rewrites of blocks (catalog.h).
  void noteOutcome(Job::Kind job, const Result<void>& outcome);
  Task<Result<void>> runJobs(std::shared_ptr<Handle> lock, Circumstances now);
  [[nodiscard]] Circumstances circumstances(bool thorough) const;
  [[nodiscard]] bool hasSealedLog() const;
  [[nodiscard]] bool shouldSeal(const Circumstances& now) const;

  Store& store_;
  OwnFiles& own_;
  Env& env_;
  TaskScope task_;
  Event woken_;
  AsyncMutex working_;
  size_t waitingPasses_ = 0;  // the number of pass() calls that wait for `working_`
  bool scheduled_ = false;
  std::set<Day> damagedDays_;
  Forfeit forfeit_;            // as stored with the lock file
  Day firstUnsettledDay_ = 0;  // see Circumstances
  // The value of Catalog::retirements when retired series were last dropped from the index.
  uint64_t shrunkRetirements_ = 0;
  // The earliest times at which a rewrite that ran out of space may be retried. The index and the
  // blocks have separate times, so that blocks are still merged if a new index never fits.
  // compact() resets both.
  TimePoint noIndexRewriteBefore_ = {}, noBlockRewriteBefore_ = {};
  uint64_t failures_ = 0;  // the number of background passes that have failed
  Error lastFailure_;
};

}  // namespace cairn::client::views::timeseries
