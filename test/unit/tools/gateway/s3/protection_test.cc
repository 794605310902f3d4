#include "tools/gateway/s3/protection.h"

#include <doctest/doctest.h>

using namespace cairn;

TEST_CASE("s3: a retention in force can only grow, unless governance is bypassed") {
  const s3::Retention strict{"COMPLIANCE", 100}, mild{"GOVERNANCE", 100};
  CHECK(strict.allows({"COMPLIANCE", 101}, 99, false));
  CHECK_FALSE(strict.allows({"COMPLIANCE", 99}, 50, true));
  CHECK_FALSE(strict.allows({"GOVERNANCE", 200}, 99, true));
  CHECK(strict.allows({}, 100, false));
  CHECK_FALSE(mild.allows({}, 99, false));
  CHECK(mild.allows({}, 99, true));
  CHECK_FALSE(s3::Protection{mild, true}.allowsRemoval(200, true));
}

TEST_CASE("s3: the date of a retention keeps its meaning") {
  const auto read = [](const char* text) {
    const auto timeMs = s3::parseIsoDate(text);
    return timeMs ? s3::isoDate(*timeMs) : "refused";
  };
  CHECK(read("9999-12-31T23:59:59.012345Z") == "9999-12-31T23:59:59.012Z");
  CHECK(read("2040-01-01T01:00:00.5+01:30") == "2039-12-31T23:30:00.500Z");
  for (const char* bad : {"", "2040-01-01", "2040-02-30T00:00:00Z", "2040-01-01T00:00:00."})
    CHECK(read(bad) == "refused");
}
