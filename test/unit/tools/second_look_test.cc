// Which findings remain after the second look.
#include "tools/cairn/second_look.h"

#include <doctest/doctest.h>

#include <functional>
#include <map>

#include "common/sim/sim_world.h"

using namespace cairn;
using namespace cairn::tools;

namespace {

constexpr PoolId kOnlyPool{1};

// One pool of two groups. The test changes it and sets the reported state of each chunk.
struct Told : SecondLook::Witnesses {
  Told() {
    cluster.epoch = MapEpoch(1);
    cluster.pools[kOnlyPool].pgs.resize(2);
  }
  Task<Result<ClusterMap>> map() override { co_return cluster; }
  Task<Result<bool>> stands(const ClusterMap& map, const Finding& f) override {
    ++asked;
    co_return answer(map, f);
  }
  void change(uint32_t group) {
    cluster.pools[kOnlyPool].pgs[group].epoch = MapEpoch(++cluster.epoch.value);
  }
  ClusterMap cluster;
  std::function<Result<bool>(const ClusterMap&, const Finding&)> answer;
  size_t asked = 0;
};

struct Looking {
  void suspect(uint64_t chunk) {
    second.suspect({Trouble::kDiffers, ChunkId(chunk), kOnlyPool, PgIndex(chunk % 2), {}, {}, "x"});
  }
  Result<void> look() { return *world.await(node, second.look()); }
  // By chunk.
  std::map<uint64_t, Trouble> standing() {
    std::map<uint64_t, Trouble> out;
    for (const Finding& f : second.standing()) out[f.chunk.value] = f.trouble;
    return out;
  }
  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode("a");
  Env env = node.env();
  Told told;
  SecondLook second{env, told};
};

}  // namespace

TEST_CASE("however much only looks wrong, what is wrong is found") {
  Looking l;
  constexpr uint64_t kLast = 5 * SecondLook::kMost / 2;
  l.told.answer = [](const ClusterMap&, const Finding& f) { return f.chunk.value == kLast; };
  for (uint64_t chunk = 1; chunk <= kLast; ++chunk) {
    l.suspect(chunk);
    if (l.second.many()) REQUIRE(l.look());
  }
  REQUIRE(l.look());
  CHECK(l.standing() == std::map<uint64_t, Trouble>{{kLast, Trouble::kDiffers}});
  CHECK_FALSE(l.second.more());
}

TEST_CASE("of what is wrong the first are named") {
  Looking l;
  l.told.answer = [](const ClusterMap&, const Finding&) { return true; };
  for (uint64_t chunk = 1; chunk <= 3 * SecondLook::kMost; ++chunk) {
    l.suspect(chunk);
    if (l.second.many()) REQUIRE(l.look());
  }
  REQUIRE(l.look());
  CHECK(l.standing().size() == SecondLook::kMost);
  CHECK(l.standing().rbegin()->first == SecondLook::kMost);
  CHECK(l.second.more());
}

TEST_CASE("a group that changes is asked again, with the map that it has then") {
  Looking l;
  SUBCASE("it says that our map is old") {
    l.told.answer = [&](const ClusterMap& map, const Finding& f) -> Result<bool> {
      if (l.told.asked == 1) l.told.change(1);
      if (f.chunk.value == 1 && map.epoch != l.told.cluster.epoch) return fail(Errc::kStaleEpoch);
      return f.chunk.value != 1;
    };
  }
  SUBCASE("it says nothing, and what was seen is no longer so") {
    l.told.answer = [&](const ClusterMap& map, const Finding& f) {
      if (l.told.asked == 2) l.told.change(1);
      return f.chunk.value != 1 || map.epoch == MapEpoch(1);
    };
  }
  for (uint64_t chunk : {1, 2, 3}) l.suspect(chunk);
  REQUIRE(l.look());
  CHECK(l.standing() ==
        std::map<uint64_t, Trouble>{{2, Trouble::kDiffers}, {3, Trouble::kDiffers}});
}

TEST_CASE("what cannot be judged is said, and holds nothing else up") {
  Looking l;
  l.told.answer = [&](const ClusterMap&, const Finding& f) -> Result<bool> {
    if (f.chunk.value == 1) return fail(Errc::kUnavailable, "nobody serves it");
    if (f.chunk.value == 3) l.told.change(1);
    return f.chunk.value != 4;
  };
  for (uint64_t chunk : {1, 2, 3, 4}) l.suspect(chunk);
  REQUIRE(l.look());
  CHECK(l.standing() == std::map<uint64_t, Trouble>{{1, Trouble::kUnclear},
                                                    {2, Trouble::kDiffers},
                                                    {3, Trouble::kUnclear}});
  CHECK(l.second.standing().back().text.contains("keeps changing"));
  l.told.answer = [](const ClusterMap&, const Finding&) { return fail(Errc::kBadMessage); };
  l.suspect(5);
  CHECK(l.look().error().code == Errc::kBadMessage);
}
