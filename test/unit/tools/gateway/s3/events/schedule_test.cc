#include "tools/gateway/s3/events/schedule.h"

#include <doctest/doctest.h>

#include "tools/gateway/download.h"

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

TEST_CASE("s3: only some statuses blame the event") {
  for (const long status : {400, 413, 422}) CHECK(gateway::rejectsDocument(status));
  for (const long status : {0, 307, 401, 403, 404, 408, 429, 500})
    CHECK(!gateway::rejectsDocument(status));
}
