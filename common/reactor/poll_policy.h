// Decides whether an idle reactor polls its ring for a moment before it sleeps. Waking a thread on
// an idle CPU takes longer than serving a small request, above all in a virtual machine. Pure.
//
// Polling stops when it does not pay: after several long waits, and for a while after other
// threads have needed the CPU.
#pragma once

#include <algorithm>

#include "common/reactor/clock.h"

namespace cairn {

class PollPolicy {
 public:
  // `limit`: the longest poll. Zero: never poll.
  explicit PollPolicy(Duration limit = {}) : limit_(limit) {}

  [[nodiscard]] bool enabled() const { return limit_ > Duration::zero(); }
  // The end of the poll of a wait that begins at `now`. That is `now` if it should not poll.
  [[nodiscard]] TimePoint until(TimePoint now) const {
    return longWaits_ < kLongWaits && now >= pausedUntil_ ? now + limit_ : now;
  }
  // A poll ended at `now`. It overruns `until` if it yielded to a thread that kept the CPU. The
  // scheduler prefers a thread that wakes up, so sleeping is then faster.
  void polled(TimePoint until, TimePoint now) {
    if (now - until > kOverrun)
      pausedUntil_ = now + std::min((now - until) * kPauseFactor, kMaxPause);
  }
  // A wait has ended, by polling or by sleeping.
  void waited(Duration took) {
    longWaits_ = took <= limit_ ? 0 : std::min(longWaits_ + 1, kLongWaits);
  }

 private:
  static constexpr int kLongWaits = 3;  // in a row
  static constexpr Duration kOverrun = 500us, kMaxPause = 1s;
  static constexpr int kPauseFactor = 50;  // so overruns cost at most 2 % of the time

  Duration limit_;
  int longWaits_ = kLongWaits;
  TimePoint pausedUntil_{};
};

}  // namespace cairn
