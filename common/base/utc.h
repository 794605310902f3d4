// Reads the times that formatUtc() writes. Pure.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn {

// Parses a time such as "2026-01-31T23:59:59Z" or "2026-01-31T23:59:59.25+01:00", with up to nine
// decimals of the second. The year must lie between 1970 and 2200. Errors: kInvalid.
Result<WallNs> parseUtc(const std::string& text);

// Like parseUtc(), but the zone, the seconds or the whole time of day may be left out, and a space
// may replace the T. A time without a zone is in UTC.
Result<WallNs> parseShortUtc(const std::string& text);

}  // namespace cairn
