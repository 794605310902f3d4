#include "common/base/utc.h"

#include <ctime>

namespace cairn {

Result<WallNs> parseUtc(const std::string& text) {
  std::tm tm{}, zone{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &tm);
  WallNs fraction = 0;
  if (rest != nullptr && *rest == '.')
    for (WallNs unit = 100'000'000; *++rest >= '0' && *rest <= '9'; unit /= 10)
      fraction += (*rest - '0') * unit;
  if (rest != nullptr) rest = ::strptime(rest, "%z", &zone);
  if (rest == nullptr || *rest != '\0' || tm.tm_year < 70 || tm.tm_year > 300)
    return fail(Errc::kInvalid, "'" + text + "' is not a time; write it like 2026-01-31T23:59:59Z");
  return (::timegm(&tm) - zone.tm_gmtoff) * 1'000'000'000 + fraction;
}

}  // namespace cairn
