// Which unfit OSDs may rest: never so many that a group stops accepting writes.
#include "mds/server/unfit_osds.h"

#include <doctest/doctest.h>

#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;

namespace {

ClusterMap cluster(uint16_t minSize) {
  ClusterMap map;
  for (uint32_t i = 1; i <= 4; ++i) {
    map.osds[OsdId{i}].id = OsdId{i};
    map.osds[OsdId{i}].up = true;
  }
  Pool p;
  p.id = PoolId{1};
  p.replicas = 3;
  p.minSize = minSize;
  p.pgs.resize(3);
  p.pgs[0].osds = {OsdId{1}, OsdId{2}, OsdId{3}};
  p.pgs[1].osds = {OsdId{2}, OsdId{3}, OsdId{4}};
  map.pools[p.id] = p;
  map.epoch = MapEpoch{1};
  return map;
}

}  // namespace

TEST_CASE("an OSD rests only while its groups take writes without all who rest") {
  ClusterMap map = cluster(2);
  size_t walks = 0;
  auto groupsOf = [&](OsdId id) {
    ++walks;
    std::vector<std::pair<PoolId, PgIndex>> groups;
    for (uint32_t pg : {0, 1})
      if (std::ranges::count(map.pools[PoolId{1}].pgs[pg].osds, id) != 0)
        groups.emplace_back(PoolId{1}, PgIndex{pg});
    return groups;
  };
  UnfitOsds unfit(groupsOf);
  auto rests = [&](uint32_t id, const char* why = "slow") {
    return unfit.heard(map, OsdId{id}, why, {});
  };
  CHECK(rests(1));
  CHECK_FALSE(rests(2));
  CHECK(rests(4));  // in no group with osd.1
  CHECK(rests(1, "still slow"));
  CHECK_FALSE(rests(1, ""));
  CHECK_FALSE(rests(2));  // osd.4 rests
  CHECK(rests(4));
  const size_t before = walks;
  for (int beat = 0; beat < 10; ++beat) CHECK((rests(4) && !rests(2)));
  CHECK(walks == before);
  // Another OSD dies, so the resting one is needed again.
  map.osds[OsdId{3}].up = false;
  ++map.epoch.value;
  CHECK_FALSE(rests(4));
  // Groups that do not include it do not need it.
  map.pools[PoolId{1}].pgs[0].osds = {OsdId{3}};
  map.pools[PoolId{1}].pgs[1].osds = {OsdId{1}, OsdId{2}, OsdId{4}};
  ++map.epoch.value;
  CHECK(rests(4));
  map = cluster(3);
  CHECK_FALSE(UnfitOsds(groupsOf).heard(map, OsdId{1}, "slow", {}));
}

TEST_CASE("an OSD that is to rest is called down at once, and back when it is fit") {
  Rig rig;
  rig.startOsds(3);
  rig.world.run(2s);
  auto up = [&](uint32_t id) { return rig.state().map().osd(OsdId{id})->up; };
  rig.osds[2]->unfit = "its disk is slow";
  rig.world.run(700ms);
  CHECK_FALSE(up(3));
  rig.world.run(5s);
  CHECK_FALSE(up(3));
  CHECK(up(1));
  rig.osds[2]->unfit = "";
  rig.world.run(1s);
  CHECK(up(3));
}

TEST_CASE("an OSD that dies while it is not fit to serve is down like any other") {
  Rig rig;
  rig.startOsds(3);
  rig.world.run(2s);
  Client c(rig.world);
  auto told = [&]() -> std::string {
    const auto answer = c.ask([](auto b) { b.setStatus(); });
    for (auto p : answer.reply().getStatus().getProblems())
      if (std::string text = p; text.starts_with("osd.3 ")) return text;
    return "";
  };
  rig.osds[2]->unfit = "its disk is slow";
  rig.world.run(5s);
  CHECK(told().contains("is not fit to serve: its disk is slow. It has been down for "));
  CHECK(told().contains(" s: other OSDs serve its data; it is back when its disk responds"));
  rig.osds[2]->stopBeating();
  rig.world.run(5s);
  CHECK_FALSE(told().contains("fit"));
  CHECK(told().contains(" s: other OSDs serve its data; start cairn-osd there again"));
}

TEST_CASE("the metrics follow the health of the cluster") {
  Rig rig;
  rig.startOsds(3);
  rig.world.run(2s);
  auto shows = [&](const std::string& text) { return rig.env->metrics.render().contains(text); };
  CHECK(shows("\ncairn_mds_health 0\n"));
  CHECK(shows("\ncairn_mds_problems 0\n"));
  CHECK(shows("state=\"unavailable\"} 0\n"));
  rig.osds[2]->stopBeating();
  rig.world.run(5s);
  CHECK(shows("\ncairn_mds_health 1\n"));
  rig.osds[1]->stopBeating();
  rig.world.run(5s);
  CHECK(shows("\ncairn_mds_health 2\n"));
  CHECK(shows("\ncairn_mds_problems 3\n"));
  CHECK(shows("\ncairn_mds_osds 3\n"));
  CHECK(shows("state=\"clean\"} 0\n"));
}
