#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

struct Removals {
  Removals(uint32_t osds, uint16_t replicas) : mds(osds, {}, replicas) {
    auto f = mds.file("f");
    CHECK(mds.alloc(f, 0, 1).ok());
  }
  Errc remove(uint32_t id, bool force = false, bool loseData = false) {
    return mds
        .run([&](auto m) {
          auto r = m.initOsdRemove();
          r.setId(id);
          r.setForce(force);
          r.setLoseData(loseData);
        })
        .code();
  }
  const std::vector<PlacementGroup>& groups() { return mds->map().pool(PoolId(1))->pgs; }
  Mds mds;
};

}  // namespace

TEST_CASE("osdRemove: one that is down and that others stand in for; its id is not used again") {
  Removals c(4, 3);
  CHECK(c.remove(2) == Errc::kBusy);
  CHECK(c.remove(2, true) == Errc::kBusy);  // up
  CHECK(c.remove(9) == Errc::kNotFound);
  CHECK(c.mds.osdState(2, false).ok());
  CHECK(c.remove(2) == Errc::kOk);
  CHECK(c.mds->map().osd(OsdId(2)) == nullptr);
  for (const auto& g : c.groups())
    CHECK(g.osds.size() + g.joining.size() == 3);  // it was down: the fourth joins in its place
  c.mds.reopen();
  CHECK(c.mds->map().osds.size() == 3);
  CHECK(c.mds.addOsd(2).id() == 5);
}

TEST_CASE("osdRemove: never the last one in sync") {
  Removals c(3, 2);
  for (uint32_t id : {1, 2, 3}) CHECK(c.mds.osdState(id, false).ok());
  // The member that went down last holds the group's only current copy.
  CHECK(c.remove(3) == Errc::kBusy);
  CHECK(c.remove(3, true) == Errc::kBusy);
  CHECK(c.remove(1) == Errc::kOk);
}

TEST_CASE("osdRemove: by force from groups that are down, where they have another member") {
  Removals c(3, 3);
  CHECK(c.mds
            .run([](auto m) {
              auto list = m.initOsdState(3);
              for (uint32_t i = 0; i < 3; ++i) list[i].setId(i + 1);
            })
            .ok());
  CHECK(c.remove(2) == Errc::kBusy);
  const auto epoch = c.mds->map().epoch;
  CHECK(c.remove(2, true) == Errc::kOk);
  for (const auto& g : c.groups()) {
    CHECK(g.osds.size() == 2);
    CHECK(std::ranges::count(g.osds, OsdId(2)) == 0);
    CHECK(g.epoch.value == epoch.value + 1);
  }
}

TEST_CASE("osdRemove: groups that lose all of their data begin anew, if that is said") {
  Removals c(4, 2);
  const auto before = c.groups();
  for (uint32_t id : {1, 2}) CHECK(c.mds.osdState(id, false).ok());
  CHECK(c.remove(2, true) == Errc::kBusy);
  CHECK(c.remove(2, false, true) == Errc::kOk);
  const MapEpoch epoch = c.mds->map().epoch;
  size_t lost = 0;
  for (size_t i = 0; i < before.size(); ++i) {
    const PlacementGroup& g = c.groups()[i];
    const bool onThose =
        std::ranges::all_of(before[i].osds, [](OsdId id) { return id.value <= 2; });
    lost += onThose ? 1 : 0;
    CHECK(g.emptied == (onThose ? epoch : MapEpoch()));
    if (onThose) CHECK(g.epoch == epoch);
    // The group's members either never had its data or have all of it.
    CHECK(std::ranges::all_of(g.osds, [](OsdId id) { return id.value > 2; }));
  }
  CHECK(lost > 0);
  CHECK(lost < before.size());
  // With one OSD left for two copies, these groups continue like any group with one copy.
  for (uint32_t id : {1, 3}) {
    CHECK(c.mds.osdState(id, false).ok());
    CHECK(c.remove(id, false, true) == Errc::kOk);
  }
  for (const auto& g : c.groups()) CHECK(g.osds == std::vector{OsdId(4)});
  lost = static_cast<size_t>(
      std::ranges::count_if(c.groups(), [](const auto& g) { return !!g.emptied; }));
  CHECK(lost > 0);
  c.mds.reopen();
  CHECK(std::ranges::count_if(c.groups(), [](const auto& g) { return !!g.emptied; }) ==
        static_cast<long>(lost));
}

TEST_CASE("osdRemove: not what may be the last good copy of blocks that are damaged elsewhere") {
  Removals c(4, 2);
  const auto before = c.groups();
  const auto on = [&](OsdId id, bool member) {
    for (uint32_t i = 0; i < before.size(); ++i)
      if ((std::ranges::count(before[i].osds, id) != 0) == member) return i;
    return UINT32_MAX;
  };
  auto remove = [&](uint32_t pg, bool loseData) {
    return c.mds.run([&](auto m) {
      auto r = m.initOsdRemove();
      r.setId(2);
      r.setLoseData(loseData);
      auto damaged = r.initDamaged(1)[0];
      damaged.setPool(1);
      damaged.setPg(pg);
    });
  };
  // The OSD left the group when it went down, but keeps the data on its disk.
  CHECK(c.mds.osdState(2, false).ok());
  CHECK(std::ranges::count(c.groups()[on(OsdId(2), true)].osds, OsdId(2)) == 0);
  auto refused = remove(on(OsdId(2), true), false);
  CHECK(refused.code() == Errc::kBusy);
  CHECK(c.mds->map().osd(OsdId(2)) != nullptr);
  SUBCASE("unless that is given up") {
    CHECK(remove(on(OsdId(2), true), true).ok());
  }
  SUBCASE("what is damaged in groups of others does not matter") {
    CHECK(remove(on(OsdId(2), false), false).ok());
  }
  CHECK(c.mds->map().osd(OsdId(2)) == nullptr);
}
