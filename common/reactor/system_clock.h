// The machine's clocks. Daemons ask the system for the time only through this class. main() creates
// the object and passes it down as a Clock. Any thread.
#pragma once

#include "common/reactor/clock.h"

namespace cairn {

class SystemClock final : public Clock {
 public:
  [[nodiscard]] TimePoint now() const override;   // CLOCK_MONOTONIC
  [[nodiscard]] WallNs wallNow() const override;  // CLOCK_REALTIME
};

}  // namespace cairn
