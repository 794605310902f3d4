#include "tools/gateway/s3/events/schedule.h"

#include <doctest/doctest.h>

using namespace cairn;

TEST_CASE("s3: an event that fails for a day is still repeated, after the new events") {
  s3::DeliverySchedule schedule;
  for (TimePoint now{}; now < TimePoint{} + 24h; now += 1min) {
    schedule.failed("old", now);
    schedule.plan({"old"}, now);
    REQUIRE(!schedule.next());
    schedule.plan({"old", "new"}, now + 1min);
    REQUIRE(schedule.next() == "new");
    REQUIRE(schedule.next() == "old");
  }
}
