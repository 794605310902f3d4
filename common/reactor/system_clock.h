// The machine's clocks. Only this class asks the system for the time. main() creates the object and
// passes it down as a Clock. Any thread.
#pragma once

#include "common/reactor/clock.h"

namespace cairn {

class SystemClock final : public Clock {
 public:
  [[nodiscard]] TimePoint now() const override;   // CLOCK_MONOTONIC
  [[nodiscard]] WallNs wallNow() const override;  // CLOCK_REALTIME
};

}  // namespace cairn
