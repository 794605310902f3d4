// When scrubs run, and in which order.
#include <doctest/doctest.h>

#include "test/unit/osd/service/scrubbing.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

TEST_CASE("a scrub is due after its interval, and a restart does not forget when it was done") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(4 * kB, 1)));
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  const WallNs at = c.osd(1).service.scrub().oldestNs;
  CHECK(at != 0);
  c.kill(1);
  c.restart(1);
  c.waitForMap();
  CHECK(c.osd(1).service.scrub().oldestNs == at);
  CHECK(c.osd(1).service.scrub().groupsLeft == 0);
  // The scrub starts on schedule, without a request.
  flipBit(c, 2, 42, 1);
  c.run(62min);
  CHECK(c.osd(1).service.scrub().oldestNs > at);
  CHECK(c.everywhere(42, 0, 4 * kB) == bytesOf(4 * kB, 1));
}

TEST_CASE("outside its hours, a scrub begins only on request or after two intervals") {
  scrubHours = {.count = 0};
  TestCluster c(3);
  scrubHours = {};
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  const WallNs at = c.osd(1).service.scrub().oldestNs;
  for (const Duration later : {55min, 65min}) {
    c.osd(1).node.reactor().simClock().setWallOffset(later);
    REQUIRE(scrubsEnd(c));
    CHECK((c.osd(1).service.scrub().oldestNs > at) == (later > 1h));
  }
}

TEST_CASE("the hours of scrubs may include midnight") {
  const auto hoursIn = [](const std::string& text) {
    std::string hours;
    for (int hour = 0; hour < 24; ++hour) {
      tm local{};
      local.tm_year = 120;
      local.tm_hour = hour;
      local.tm_isdst = -1;
      if (DailyHours::parse(text).value().contains(::mktime(&local) * 1'000'000'000))
        hours += " " + std::to_string(hour);
    }
    return hours;
  };
  CHECK(hoursIn("22-2") == " 0 1 22 23");
  CHECK(hoursIn("03 - 05") == " 3 4");
  CHECK(hoursIn("0-24") == hoursIn(""));
  for (const char* wrong : {"5", "5-5", "22-25", "1-5:30", "night"})
    CHECK(!DailyHours::parse(wrong));
}

TEST_CASE("a clock that was set back keeps no scrub from coming, asked for or at its time") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(4 * kB, 1)));
  auto setClock = [&](Duration offset) {
    c.osd(1).node.reactor().simClock().setWallOffset(offset);
  };
  auto mended = [&] { return c.osd(1).service.scrub().errorsRepaired; };
  setClock(240h);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  setClock(0h);
  flipBit(c, 2, 42, 1);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(mended() == 1);
  flipBit(c, 2, 42, 1);
  c.run(62min);
  CHECK(mended() == 2);
  // The clock goes back between request and scrub. The scrub runs once; it does not repeat until
  // the clock catches up.
  setClock(240h);
  startScrubs(c, true);
  setClock(0h);
  REQUIRE(scrubsEnd(c));
  const uint64_t reads = c.disk(1).reads;
  c.run(10min);
  CHECK(c.disk(1).reads == reads);
}

TEST_CASE("a full primary does not keep a scrub from ending") {
  TestCluster c(3);
  REQUIRE(c.write(1, 41, 0, bytesOf(kB, 1)));
  c.disk(1).capacityBlocks = c.disk(1).blocks();
  CHECK(c.write(1, 42, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  startScrubs(c, false);
  CHECK(scrubsEnd(c));
}

TEST_CASE("the group that has waited longest is scrubbed first") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.run(10s);
  // A younger group with a smaller id.
  Pool other = c.mds.map.pools[kPool];
  other.id = PoolId{0};
  c.mds.map.pools[other.id] = other;
  c.mds.newEpoch();
  c.run(3s);
  flipBit(c, 2, 42, 0);
  SUBCASE("after the interval") {
    c.osd(1).node.reactor().simClock().setWallOffset(2h);
  }
  SUBCASE("after a request") {
    OutMessage m;
    m.body<schema::OsdRequest>().initScrub().setDeep(true);
    (void)c.askLater(1, std::move(m), 10s, schema::Hello::Role::ADMIN);
  }
  auto left = [&](uint64_t groups) {
    return c.world.runUntil([&] { return c.osd(1).service.scrub().groupsLeft == groups; }, 10s);
  };
  REQUIRE(left(2));
  REQUIRE(left(1));
  CHECK(c.osd(1).service.scrub().errorsRepaired == 1);
}

TEST_CASE("a requested scrub survives a crash") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 2)));  // commits chunk 42, so that peering skips it
  startScrubs(c, true);
  c.kill(1);
  c.disk(1).notes = c.disk(1).keptNotes;
  flipBit(c, 2, 42, 0);
  c.restart(1);
  c.waitForMap();
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().errorsRepaired == 1);
}

TEST_CASE("a scrub that missed a member is repeated once, when the member is back") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 2)));
  REQUIRE(c.write(1, 44, 0, bytesOf(kB, 3)));
  flipBit(c, 3, 42, 0);
  c.lose(3);
  c.waitForMap();
  OutMessage m;
  m.body<schema::OsdRequest>().initScrub().setDeep(true);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::ADMIN));
  REQUIRE(scrubsEnd(c));
  auto rests = [&] {
    const uint64_t reads = c.disk(1).reads;
    c.run(10s);
    return c.disk(1).reads == reads;
  };
  CHECK(rests());
  c.kill(1);
  c.restart(1);
  c.waitForMap();
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  REQUIRE(scrubsEnd(c));
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 1));
  CHECK(rests());
}
