// Cuts long work on the reactor's thread into steps of a few milliseconds. Ends the work when the
// view closes or a deadline passes.
#pragma once

#include "common/reactor/sync.h"

namespace cairn::client::views::timeseries {

class Pacer {
 public:
  // Work is measured in samples. An *entry* is a series, or a record of the view's index.
  // Processing an entry that has N samples counts as kEntryCost + N samples.
  static constexpr size_t kEntryCost = 16;

  Pacer(Reactor& reactor, const Event& closing, TimePoint deadline = TimePoint::max())
      : reactor_(reactor), closing_(closing), deadline_(deadline) {}

  // Counts the work for one entry and its samples. Returns true if the caller should call pause().
  bool spent(size_t samples = 0) { return (work_ += kEntryCost + samples) >= kStepSamples; }

  // Lets other requests run. Errors: kCanceled if the view is closing; kTooBig after the deadline.
  Task<Result<void>> pause() {
    work_ = 0;
    co_await sleepFor(reactor_, 1ns);
    if (closing_.isSet()) co_return fail(Errc::kCanceled, "the view is closing");
    if (reactor_.now() > deadline_)
      co_return fail(Errc::kTooBig, "the query takes longer than query_timeout in settings.json");
    co_return Result<void>{};
  }

 private:
  static constexpr size_t kStepSamples = 64 * 1024;

  Reactor& reactor_;
  const Event& closing_;
  const TimePoint deadline_;
  size_t work_ = 0;
};

}  // namespace cairn::client::views::timeseries
