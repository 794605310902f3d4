// Decides whether an idle reactor polls its ring for a moment before it sleeps. Waking a thread on
// an idle CPU takes longer than serving a small request, above all in a virtual machine. Pure.
//
// Polling stops when several waits in a row have each taken longer than a poll may last. It also
// pauses for a while if other threads often need the CPU. Polling would not help in either case.
#pragma once

#include <algorithm>

#include "common/reactor/clock.h"

namespace cairn {

class PollPolicy {
 public:
  // `limit`: the longest poll. Zero: never poll.
  explicit PollPolicy(Duration limit = {}) : limit_(limit) {}

  [[nodiscard]] bool enabled() const { return limit_ > Duration::zero(); }
  // For a wait that begins at `now`, returns when to stop polling. Returns `now` if the reactor
  // should not poll.
  [[nodiscard]] TimePoint until(TimePoint now) const {
    return longWaits_ < kLongWaits && now + kCredit >= paidAt_ ? now + limit_ : now;
  }
  // Records that a poll with the deadline `until` ended at `now`. A late end (an overrun) means
  // that the reactor yielded to a thread that kept the CPU. Sleeping is then faster than polling,
  // because the scheduler prefers a thread that wakes up. So frequent overruns pause polling.
  void polled(TimePoint until, TimePoint now) {
    if (now - until > kOverrun)
      paidAt_ = std::max(paidAt_, now) + std::min((now - until) * kPauseFactor, kMaxPause);
  }
  // Records the duration of a wait, whether the reactor polled or slept.
  void waited(Duration took) {
    longWaits_ = took <= limit_ ? 0 : std::min(longWaits_ + 1, kLongWaits);
  }

 private:
  static constexpr int kLongWaits = 3;  // polling stops after this many long waits in a row
  static constexpr Duration kOverrun = 500us, kMaxPause = 1s;
  // Each overrun adds a debt of this many times its length, so overruns cost at most 2 % of the
  // time. Polling pauses while the debt exceeds kCredit; a rare overrun thus causes no pause.
  static constexpr int kPauseFactor = 50;
  static constexpr Duration kCredit = 500ms;

  Duration limit_;
  int longWaits_ = kLongWaits;
  TimePoint paidAt_{};  // when the debt will be zero; it shrinks by 1 s per second
};

}  // namespace cairn
