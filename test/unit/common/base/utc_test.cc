#include "common/base/utc.h"

#include <doctest/doctest.h>

#include "common/logging/log.h"

using namespace cairn;

TEST_CASE("a time is read back exactly, and needs a zone") {
  CHECK(parseUtc(formatUtc(1'700'000'000'123'456'000)).value() == 1'700'000'000'123'456'000);
  CHECK(parseUtc("1970-01-01T01:30:02.5+01:30").value() == 2'500'000'000);
  for (const char* text :
       {"", "now", "2026-01-31T23:59:59", "2026-01-31T23:59:59Zx", "9999-01-31T23:59:59Z"})
    CHECK(!parseUtc(text));
}

TEST_CASE("a day that does not exist is refused") {
  CHECK(parseUtc("2028-02-29T00:00:00Z"));
  CHECK(!parseUtc("2026-02-29T00:00:00Z"));
  CHECK(!parseUtc("2026-04-31T00:00:00Z"));
  CHECK(parseUtc("2016-12-31T23:59:60Z").value() == parseUtc("2017-01-01T00:00:00Z").value());
}

TEST_CASE("a short time lacks only its last parts") {
  const WallNs midnight = parseUtc("2026-01-31T00:00:00Z").value();
  for (const char* text : {"2026-01-31", "2026-01-31Z", "2026-01-31T00:00", "2026-01-31 00:00:00",
                           "2026-01-31T01:00+01:00", "2026-01-30 19:00:00.0 -0500"}) {
    CAPTURE(text);
    CHECK(parseShortUtc(text).value() == midnight);
    CHECK(!parseUtc(text));
  }
  for (const char* text : {"31-01-26", "2026-01", "2026-02-30", "2026-01-31T12", "2026-01-31-12",
                           "2026-01-31T12:00:", "2026-01-31T12:00.5", "2026-01-31T12:00+1",
                           "2026-01-31T12:00-13:00"}) {
    CAPTURE(text);
    CHECK(!parseShortUtc(text));
  }
}
