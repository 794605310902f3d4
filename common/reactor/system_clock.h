// The machine's clocks. Daemons ask the system for the time only through this class. main() creates
// the object and passes it down as a Clock. Any thread.
#pragma once

#include "common/reactor/clock.h"

namespace cairn {

class SystemClock final : public Clock {
 public:
  [[nodiscard]] TimePoint now() const override;   // CLOCK_BOOTTIME
  [[nodiscard]] WallNs wallNow() const override;  // CLOCK_REALTIME
};

// The time for which the machine has been suspended since its boot: clock.now() is ahead of
// CLOCK_MONOTONIC by this much. Exact to about a microsecond. Zero for a simulated clock.
Duration suspendedTime(const Clock& clock);

}  // namespace cairn
