// A leaky bucket for a rate of bytes. charge() adds bytes to a *debt*, which shrinks at that rate.
// Work of any size may begin when no debt is left. For example, at 1 MiB/s, a copy of 4 MiB begins
// at once, and the next copy waits about 4 s. Use the object from one thread.
#pragma once

#include <algorithm>

#include "common/reactor/clock.h"

namespace cairn::osd {

class ByteBudget {
 public:
  // 0: no limit. The remaining debt is paid at the new rate.
  void setRate(uint64_t bytesPerSec, TimePoint now) {
    charge(0, now);
    rate_ = static_cast<double>(bytesPerSec);
  }
  // A negative amount takes back a part of an earlier charge.
  void charge(int64_t bytes, TimePoint now) {
    debt_ = debtAt(now) + static_cast<double>(bytes);
    chargedAt_ = now;
  }
  // The time until the debt is paid.
  [[nodiscard]] Duration wait(TimePoint now) const {
    const double debt = debtAt(now);
    return debt <= 0 ? Duration::zero() : std::chrono::ceil<Duration>(Seconds(debt / rate_));
  }

 private:
  using Seconds = std::chrono::duration<double>;
  // While no debt is left, the budget saves up to this much time as credit. So work that begins
  // late, because its timer fired late, does not lower the average rate.
  static constexpr double kSavedSeconds = 0.05;

  [[nodiscard]] double debtAt(TimePoint now) const {
    if (rate_ == 0) return 0;
    return std::max(debt_ - rate_ * Seconds(now - chargedAt_).count(), -rate_ * kSavedSeconds);
  }

  double rate_ = 0, debt_ = 0;
  TimePoint chargedAt_{};
};

}  // namespace cairn::osd
