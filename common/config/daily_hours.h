// The same span of hours on each day, in the machine's time zone. Any thread.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn {

struct DailyHours {
  // Parses FROM-TO, such as 22-6. An empty text means the whole day.
  static Result<DailyHours> parse(const std::string& text);
  [[nodiscard]] bool contains(WallNs time) const;

  int first = 0, count = 24;
};

}  // namespace cairn
