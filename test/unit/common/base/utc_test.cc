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
