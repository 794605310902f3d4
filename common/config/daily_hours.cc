#include "common/config/daily_hours.h"

#include <cstdio>
#include <ctime>

namespace cairn {

Result<DailyHours> DailyHours::parse(const std::string& text) {
  if (text.empty()) return DailyHours{};
  int from = 0, to = 0;
  char more = 0;
  if (std::sscanf(text.c_str(), "%2d -%2d %c", &from, &to, &more) != 2 || from < 0 || from > 23 ||
      to < 0 || to > 24 || from == to)
    return fail(Errc::kInvalid,
                "\"" + text + "\" is not a span of whole hours; write it like 1-5 or 22-6");
  return DailyHours{from, to > from ? to - from : to + 24 - from};
}

bool DailyHours::contains(WallNs time) const {
  if (count == 24) return true;
  const time_t seconds = time / 1'000'000'000;
  tm local{};
  ::localtime_r(&seconds, &local);
  return (local.tm_hour + 24 - first) % 24 < count;
}

}  // namespace cairn
