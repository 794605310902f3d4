#include "osd/service/held_map.h"

#include <doctest/doctest.h>

#include "test/unit/osd/service/cluster.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

TEST_CASE("the newest map that an OSD has acted on is in its store, also when it was killed") {
  TestCluster c(2);
  c.mds.newEpoch();
  c.waitForMap();
  c.kill(1);
  FakeStore store(c.clientEnv(), std::make_shared<FakeDisk>(c.disk(1)));
  HeldMap held(store);
  CHECK(held.epoch() == c.mds.map.epoch);
  capnp::MallocMessageBuilder message;
  auto copy = message.initRoot<schema::ClusterMap>();
  REQUIRE(held.write(copy));
  const ClusterMap map = ClusterMap::read(copy.asReader());
  CHECK(map.cluster == c.mds.map.cluster);
  CHECK(map.pools.begin()->second.pgs == c.mds.map.pools.begin()->second.pgs);
}

TEST_CASE("a member that is still storing its first map is not excluded from its group") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.kill(2);
  c.disk(2).noteDelay = 300ms;
  const uint64_t registrations = c.mds.registrations, reports = c.mds.reports;
  c.restart(2);
  REQUIRE(c.world.runUntil([&] { return c.mds.registrations > registrations; }, 1s));
  REQUIRE(!c.osd(2).map.map());
  CHECK(c.write(1, 42, 0, bytesOf(kB, 2)));
  CHECK(c.mds.reports == reports);
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 2));
}

TEST_CASE("the store lists every run that may have registered last") {
  TestCluster c(1);
  c.waitForMap();
  const auto incarnation = [&] { return c.mds.map.osds.at(OsdId{1}).incarnation; };
  std::vector<uint64_t> runs{incarnation()};
  c.mds.mutedOsds[OsdId{1}] = true;  // these runs register, but get no map
  for (int i = 0; i < 3; ++i) {
    c.kill(1);
    c.restart(1);
    REQUIRE(c.world.runUntil([&] { return incarnation() != runs.back(); }, 1s));
    runs.push_back(incarnation());
    CHECK(c.mds.runs == runs);
  }
  c.mds.mutedOsds.clear();
  c.waitForMap();
  c.kill(1);
  c.restart(1);
  c.waitForMap();
  CHECK(c.mds.runs == std::vector{runs.back(), incarnation()});
}
