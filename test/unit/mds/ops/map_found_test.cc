#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

Answer lose(Mds& mds) {
  return mds.run([](auto m) { m.setMapLost(); });
}

Answer find(Mds& mds, const ClusterMap& map) {
  return mds.run([&](auto m) { map.write(m.initMapFound()); });
}

}  // namespace

TEST_CASE("mapFound: groups are as in the newest map, whatever the old copy said") {
  Mds mds, copy;  // with the same history so far
  for (Mds* m : {&mds, &copy}) {
    auto f = m->file("f");
    CHECK(m->alloc(f, 0, 1).ok());
  }
  // An OSD leaves its groups, and another one comes.
  CHECK(mds.osdState(1, false).ok());
  CHECK(mds.addOsd(77).ok());
  CHECK(mds.createPool("later", 2).ok());
  CHECK(mds.osdIn(1, false).ok());
  const ClusterMap newest = mds->map();

  const uint64_t known = copy.session();
  CHECK(copy.run([](auto m) { m.setStarted(); }).ok());
  CHECK(lose(copy).ok());
  copy.reopen();
  CHECK(copy->mapLost());
  CHECK(find(copy, newest).ok());
  copy.reopen();
  CHECK_FALSE(copy->mapLost());
  const ClusterMap& map = copy->map();
  CHECK(map.epoch > newest.epoch);
  CHECK(map.osds.size() == 4);
  CHECK_FALSE(map.osd(OsdId(1))->up);
  CHECK(map.poolByName("later") != nullptr);
  for (const auto& [id, pool] : newest.pools)
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      const auto& found = map.pool(id)->pgs[i].osds;
      for (OsdId osd : pool.pgs[i].osds) CHECK(std::ranges::count(found, osd) == 1);
      CHECK(std::ranges::count(found, OsdId(1)) == 0);
    }
  CHECK(copy->fenceEpoch() == map.epoch);
  CHECK(map.fenced(SessionId(known + 1)));
  CHECK_FALSE(map.fenced(SessionId(known)));
  CHECK_FALSE(map.fenced(SessionId(copy.session())));
  // Ids that the newer map has seen are not given out again.
  CHECK(copy.addOsd(78).id() == 5);
}

TEST_CASE("mapFound: a removed pool gives way to a newer one of its name") {
  Mds mds;
  REQUIRE(mds.createPool("fast", 2).ok());
  ClusterMap newest = mds->map();
  const PoolId old = newest.poolByName("fast")->id, later(old.value + 1);
  newest.pools[later] = newest.pools.extract(old).mapped();
  newest.pools[later].id = later;
  newest.poolsEnd = PoolId(later.value + 1);
  REQUIRE(lose(mds).ok());
  REQUIRE(find(mds, newest).ok());
  mds.reopen();
  CHECK(mds->map().poolByName("fast")->id == later);
  CHECK(mds->map().pool(old)->name == "removed-" + std::to_string(old.value));
}

TEST_CASE("mapFound: the progress of an earlier run is forgotten") {
  Mds mds;
  const auto start = [](auto o) {
    o.setIncarnation(7);
    o.setProgress(1000);
  };
  for (uint64_t osd : {1, 2}) REQUIRE(mds.addOsd(osd, start).ok());
  ClusterMap newest = mds->map();
  newest.osds.at(OsdId{2}).incarnation = 8;
  REQUIRE(lose(mds).ok());
  REQUIRE(find(mds, newest).ok());
  CHECK(mds->progressOf(OsdId{1}) == 1000);
  CHECK(mds->progressOf(OsdId{2}) == 0);
}

TEST_CASE("mapFound: only where a map is searched for, and only one of this cluster") {
  Mds mds;
  const ClusterMap map = mds->map();
  CHECK(find(mds, map).code() == Errc::kInvalid);
  CHECK(lose(mds).ok());
  ClusterMap other = map;
  other.cluster = {1, 2};
  CHECK(find(mds, other).code() == Errc::kInvalid);
  CHECK(mds->mapLost());
  CHECK(find(mds, map).ok());
}

TEST_CASE("mapFound: sessions of a future start are fenced if its date comes during the search") {
  Mds mds, copy;
  constexpr int64_t kHourNs = 3600ll * 1'000'000'000;
  REQUIRE(mds.run([](auto m) { m.setStarted(); }, {.timeNs = mds.now + kHourNs}).ok());
  const SessionId session(mds.session());
  REQUIRE(copy.run([](auto m) { m.setStarted(); }).ok());
  REQUIRE(lose(copy).ok());
  copy.now += 2 * kHourNs;
  REQUIRE(find(copy, mds->map()).ok());
  CHECK(copy->map().fenced(session));
}

TEST_CASE("mapFound: the ids of a start with a future date are passed, and its sessions fenced") {
  Mds mds, copy;  // the copy is older than that start
  constexpr int64_t kYearNs = 365ll * 86400 * 1'000'000'000;
  REQUIRE(mds.run([](auto m) { m.setStarted(); }, {.timeNs = mds.now + 2 * kYearNs}).ok());
  REQUIRE(mds.alloc(mds.file("f"), 0, 100).ok());
  SessionId session(mds.session());
  ClusterMap newest = mds->map();
  // The second restore finds the map of the first.
  Mds again;
  for (Mds* restored : {&copy, &again}) {
    REQUIRE(restored->run([](auto m) { m.setStarted(); }).ok());
    REQUIRE(lose(*restored).ok());
    REQUIRE(find(*restored, newest).ok());
    CHECK((*restored)->map().fenced(session));
    CHECK((*restored)->foreignChunks()->contains(mds->nextChunk().value - 1));
    newest = (*restored)->map();
    for (int i = 0; i < 3; ++i) session = SessionId(restored->session());
  }
  CHECK(again->nextChunk() > copy->nextChunk());
}
