// OSDs that were down for too long: data is rebuilt elsewhere if possible, and the MDS keeps track
// of the rest.
#include "common/cluster/health.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

// OSDs on hosts of their own, with something stored; `ec` has a 4+2 code.
struct Stored {
  explicit Stored(uint32_t osds) : mds(osds, {}, 3) {
    CHECK(mds.alloc(mds.file("f"), 0, 1).ok());
    CHECK(mds.createPool("ec", 0,
                         [](auto p) {
                           p.setEcData(4);
                           p.setEcParity(2);
                           p.setPgCount(32);
                         })
              .ok());
  }
  const Pool& pool(const char* name) { return *mds->map().poolByName(name); }
  PgCounts counts(const char* name) { return countPgs(mds->map(), pool(name)); }
  void lose(std::vector<uint32_t> ids) {
    for (uint32_t id : ids) CHECK(mds.osdState(id, false).ok());
    CHECK(mds.run([&](auto m) {
               auto list = m.initOsdsLost(static_cast<uint32_t>(ids.size()));
               for (uint32_t i = 0; i < ids.size(); ++i) list.set(i, ids[i]);
             })
              .ok());
  }
  // Reports the pool's joining members as in sync, until none is left.
  void syncAll(const char* name) {
    while (true) {
      std::vector<Mds::Report> reports;
      for (uint32_t pg = 0; pg < pool(name).pgs.size(); ++pg)
        for (OsdId id : pool(name).pgs[pg].joining)
          reports.push_back({id, true, pg, pool(name).id});
      if (reports.empty()) return;
      CHECK(mds.report(reports).ok());
    }
  }
  Mds mds;
};

}  // namespace

TEST_CASE("osdsLost: a pool that has nowhere to go keeps no other from being whole again") {
  Stored c(6);
  CHECK(c.mds
            .createPool("none", 2,
                        [](auto p) {
                          p.setAnyClass(false);
                          p.setDeviceClass(schema::DeviceClass::HDD);
                        })
            .ok());
  const auto placed = c.pool("ec").pgs;
  c.lose({2});
  c.syncAll("default");
  CHECK(c.counts("default").clean == c.pool("default").pgs.size());
  CHECK(c.counts("ec").degraded == placed.size());
  for (const auto& g : c.pool("ec").pgs) {
    CHECK(g.inSync() == 5);
    CHECK(g.joining.empty());
  }
  c.mds.reopen();
  CHECK(c.mds.osdState(2, true).ok());
  CHECK(c.mds->map().osd(OsdId(2))->in);
  for (size_t i = 0; i < placed.size(); ++i) {
    CHECK(c.pool("ec").pgs[i].joining == std::vector{OsdId(2)});
    CHECK(c.pool("ec").pgs[i].shards == placed[i].shards);
  }
}

TEST_CASE("osdsLost: who is complete is so however long it is away") {
  Stored c(6);
  const PlacementGroup placed = c.pool("ec").pgs[0];
  const auto& f = placed.osds;
  c.lose({f[5].value, f[4].value, f[3].value});  // four of six take no writes
  CHECK(c.pool("ec").pgs[0].complete == std::vector{f[4], f[3]});
  CHECK(c.mds.osdState(f[3].value, true).ok());
  CHECK(c.pool("ec").pgs[0].inSync() == 4);
  CHECK(c.pool("ec").pgs[0].shards == placed.shards);
}

TEST_CASE(
    "osdsLost: who is back has the shard that it had, unless somebody has made it meanwhile") {
  for (uint32_t round = 0; round < 8; ++round) {
    CAPTURE(round);
    Stored c(8 + round % 3);
    const auto placed = c.pool("ec").pgs;
    const std::vector<OsdId> both = {OsdId(1 + round % 7), OsdId(2 + round % 7)};
    c.lose({both[0].value, both[1].value});
    // In every third group one joining member catches up.
    for (uint32_t pg = 0; pg < placed.size(); pg += 3)
      if (const PlacementGroup& g = c.pool("ec").pgs[pg]; !g.joining.empty())
        CHECK(c.mds.report({{g.joining[0], true, pg, c.pool("ec").id}}).ok());
    const auto meanwhile = c.pool("ec").pgs;
    for (uint32_t i : {round % 2, 1 - round % 2}) CHECK(c.mds.osdState(both[i].value, true).ok());
    size_t back = 0;
    for (size_t pg = 0; pg < placed.size(); ++pg) {
      const PlacementGroup& g = c.pool("ec").pgs[pg];
      for (OsdId id : g.joining) {
        if (!placed[pg].shards.contains(id)) continue;
        const uint8_t had = placed[pg].shardOf(id);
        const bool made = std::ranges::any_of(
            meanwhile[pg].osds, [&](OsdId o) { return meanwhile[pg].shardOf(o) == had; });
        if (made) continue;
        CHECK(g.shardOf(id) == had);
        ++back;
      }
    }
    CHECK(back > placed.size() / 2);
  }
}

TEST_CASE(
    "osdsLost: who is back when all was made elsewhere gets the groups of which it has most") {
  Stored c(9);
  for (const char* name : {"default", "ec"}) {
    const auto placed = c.pool(name).pgs;
    c.lose({4});
    c.syncAll(name);
    CHECK(c.counts(name).clean == placed.size());
    c.mds.reopen();
    CHECK(c.mds.osdState(4, true).ok());
    // osd.4 regains its groups, except one or two per other OSD, because shares are rounded.
    size_t had = 0, again = 0, joins = 0;
    for (size_t pg = 0; pg < placed.size(); ++pg) {
      const PlacementGroup& g = c.pool(name).pgs[pg];
      const bool member = std::ranges::count(placed[pg].osds, OsdId(4)) != 0;
      had += member ? 1 : 0;
      joins += g.joining.size();
      if (!member || g.joining != std::vector{OsdId(4)}) continue;
      ++again;
      CHECK(g.shardOf(OsdId(4)) == placed[pg].shardOf(OsdId(4)));
    }
    CHECK(joins <= had + 1);
    CHECK(again + 8 >= had);
    c.syncAll("default");
    c.syncAll("ec");
  }
}
