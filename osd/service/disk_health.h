// Decides whether the OSD's disk is fit to serve, from the disk's behaviour over the last seconds.
// An unfit disk must work well for some time before it counts as fit again. That time grows if the
// disk fails repeatedly. One reactor thread.
#pragma once

#include <functional>

#include "common/base/env.h"
#include "common/disk/watched_disk.h"
#include "common/reactor/sync.h"

namespace cairn::osd {

struct DiskHealthOptions {
  // The disk is unfit if its *lost time* (WatchedDisk::lost) exceeds this. While some operation has
  // been in flight for more than 0.5 s, the lost time grows by one second per second. Otherwise the
  // lost time shrinks slowly. Each completed operation also reduces the lost time a little.
  Duration mostLost = 1500ms;
  // An unfit disk becomes fit after a *trial*: a period without a slow operation. A trial normally
  // lasts `proof`. A disk *relapses* if it becomes unfit again within ten times the length of its
  // last trial. Each relapse doubles the length of the trial, up to `longestProof`. For example, a
  // disk passes a trial of 10 s and becomes unfit again within 100 s: its next trial lasts 20 s.
  Duration proof = 10s, longestProof = 10min;
};

class DiskHealth {
 public:
  // `env` and `disk` must outlive this object. `changed` is called when the result of fit()
  // changes.
  DiskHealth(Env& env, WatchedDisk& disk, DiskHealthOptions options, std::function<void()> changed);

  // Runs until stop(). All files of the disk must stay open until run() returns.
  Task<void> run();
  void stop() { stopped_.set(); }
  void setOptions(DiskHealthOptions options) { options_ = options; }

  // kUnavailable if unfit; the message gives the problem and the remedy.
  [[nodiscard]] const Result<void>& fit() const { return fit_; }

 private:
  void judge();
  Task<void> examine();

  Env& env_;
  WatchedDisk& disk_;
  DiskHealthOptions options_;
  const std::function<void()> changed_;
  Result<void> fit_;
  Duration proof_;
  TimePoint fitSince_{};
  Event stopped_;
};

}  // namespace cairn::osd
