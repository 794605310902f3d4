// Decides whether an idle reactor polls its io_uring for a moment before it sleeps. A poll that
// catches an event saves a wake-up. Waking a thread on an idle CPU takes longer than serving a
// small request, especially in a virtual machine. Pure.
//
// A *wait* lasts from the moment when the reactor becomes idle until its next event. A wait is
// *long* if it exceeds the time limit of a poll. The reactor sleeps without polling in three cases:
//   - Several waits in a row were long, so events are too rare for a poll to catch one.
//   - Other threads have kept the CPU for long (see polled()).
//   - Most polls are *displaced*: another thread runs before the event comes. Such a poll only
//     costs time, because the reactor then sleeps after all. The reactor still polls now and then,
//     to notice when the CPU is free again.
#pragma once

#include <algorithm>

#include "common/reactor/clock.h"

namespace cairn {

class PollPolicy {
 public:
  // `limit` is the maximum duration of a poll. If it is zero, the reactor never polls.
  explicit PollPolicy(Duration limit = {}) : limit_(limit) {}

  [[nodiscard]] bool enabled() const { return limit_ > Duration::zero(); }
  // For a wait that begins at `now`, returns when to stop polling. Returns `now` if the reactor
  // should not poll.
  [[nodiscard]] TimePoint until(TimePoint now) const {
    const bool useful = longWaits_ < kLongWaits && crowding_ < kCrowded && now + kCredit >= paidAt_;
    return useful ? now + limit_ : now;
  }
  // Records that a poll with the deadline `until` ended at `now`. A poll that ends more than
  // kOverrun late is an *overrun*: the reactor yielded the CPU during the poll, and another thread
  // kept the CPU. A sleeping reactor gets the CPU back sooner than a polling reactor, because the
  // scheduler prefers a thread that wakes up.
  void polled(TimePoint until, TimePoint now, bool displaced) {
    crowding_ = std::max(0, crowding_ + (displaced ? kPerDisplaced : kPerUndisturbed));
    if (now - until > kOverrun)
      paidAt_ = std::max(paidAt_, now) + std::min((now - until) * kPauseFactor, kMaxPause);
  }
  // Records the duration of a wait, whether the reactor polled or slept.
  void waited(Duration took) {
    longWaits_ = took <= limit_ ? 0 : std::min(longWaits_ + 1, kLongWaits);
    if (crowding_ > 0) --crowding_;
  }

 private:
  static constexpr int kLongWaits = 3;  // polling stops after this many long waits in a row
  static constexpr Duration kOverrun = 500us, kMaxPause = 1s;
  // Each overrun adds to a *debt* of time: its lateness times kPauseFactor, capped at kMaxPause.
  // For example, a poll that ends 1 ms late adds 50 ms. The debt shrinks as time passes, and
  // polling pauses while the debt exceeds kCredit. Without earlier debt, a poll may end 10 ms late
  // and cause no pause.
  static constexpr int kPauseFactor = 50;
  static constexpr Duration kCredit = 500ms;
  // `crowding_` rises if more than about 60 % of the polls are displaced. Each wait lowers it by 1,
  // so at most one wait in 16 polls while all are displaced.
  static constexpr int kPerDisplaced = 16, kPerUndisturbed = -24, kCrowded = 512;

  Duration limit_;
  int crowding_ = 0;
  int longWaits_ = kLongWaits;
  TimePoint paidAt_{};  // when the debt will be zero; so the debt is paidAt_ - now
};

}  // namespace cairn
