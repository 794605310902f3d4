#include "common/base/utc.h"

#include <ctime>
#include <utility>

namespace cairn {

namespace {

Result<WallNs> parseTimeText(const std::string& text, bool lax) {
  std::tm tm{}, zone{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%d", &tm);
  // Reads the next part if it is there. Unless `lax`, a missing part makes `rest` null.
  const auto take = [&](const char* format, std::tm& into) {
    if (rest == nullptr) return false;
    const char* next = ::strptime(rest, format, &into);
    if (next != nullptr || !lax) rest = next;
    return next != nullptr;
  };
  const bool spaced = lax && rest != nullptr && *rest == ' ';
  const bool timed = take(spaced ? " %H:%M" : "T%H:%M", tm);
  WallNs fraction = 0;
  if (timed && take(":%S", tm) && *rest == '.')
    for (WallNs unit = 100'000'000; *++rest >= '0' && *rest <= '9'; unit /= 10)
      fraction += (*rest - '0') * unit;
  take(timed ? "%z" : "Z", zone);  // 2026-01-31-12 is a mistyped hour, not a zone
  const int day = tm.tm_mday;
  const int second = std::exchange(tm.tm_sec, 0);      // a leap second must not change the day
  const std::time_t seconds = ::timegm(&tm) + second;  // turns 30 February into a day of March
  const bool exists =
      tm.tm_mday == day && zone.tm_gmtoff >= -12 * 3600 && zone.tm_gmtoff <= 14 * 3600;
  if (rest == nullptr || *rest != '\0' || tm.tm_year < 70 || tm.tm_year > 300 || !exists)
    return fail(Errc::kInvalid, "'" + text + "' is not a time; write it like 2026-01-31T23:59:59Z");
  return (seconds - zone.tm_gmtoff) * 1'000'000'000 + fraction;
}

}  // namespace

Result<WallNs> parseUtc(const std::string& text) {
  return parseTimeText(text, false);
}

Result<WallNs> parseShortUtc(const std::string& text) {
  return parseTimeText(text, true);
}

}  // namespace cairn
