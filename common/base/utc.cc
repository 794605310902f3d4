#include "common/base/utc.h"

#include <ctime>
#include <utility>

namespace cairn {

Result<WallNs> parseUtc(const std::string& text) {
  std::tm tm{}, zone{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &tm);
  WallNs fraction = 0;
  if (rest != nullptr && *rest == '.')
    for (WallNs unit = 100'000'000; *++rest >= '0' && *rest <= '9'; unit /= 10)
      fraction += (*rest - '0') * unit;
  if (rest != nullptr) rest = ::strptime(rest, "%z", &zone);
  const int day = tm.tm_mday;
  const int second = std::exchange(tm.tm_sec, 0);      // a leap second must not change the day
  const std::time_t seconds = ::timegm(&tm) + second;  // turns 30 February into a day of March
  if (rest == nullptr || *rest != '\0' || tm.tm_year < 70 || tm.tm_year > 300 || tm.tm_mday != day)
    return fail(Errc::kInvalid, "'" + text + "' is not a time; write it like 2026-01-31T23:59:59Z");
  return (seconds - zone.tm_gmtoff) * 1'000'000'000 + fraction;
}

}  // namespace cairn
