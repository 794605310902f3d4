#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {
std::vector<PlacementGroup> groups(Mds& mds) {
  return mds->map().poolByName("default")->pgs;
}
}  // namespace

TEST_CASE("osdRegister: a new store gets a number, a known one keeps its") {
  Mds mds(0);
  CHECK(mds.addOsd(10).id() == 1);
  CHECK(mds.addOsd(20).id() == 2);
  auto epoch = mds->map().epoch;
  CHECK(mds.addOsd(10,
                   [](auto o) {
                     o.setAddr("10.9.9.9:1");
                     o.setIncarnation(2);
                     o.setPid(77);
                   })
            .id() == 1);
  CHECK(mds->map().epoch.value == epoch.value + 1);
  CHECK(mds->map().osds.size() == 2);
  auto* osd = mds->map().osd(OsdId(1));
  CHECK(osd->addr == "10.9.9.9:1");
  CHECK(osd->pid == 77);
  CHECK(osd->up);
  CHECK(osd->in);
}

TEST_CASE("osdRegister: nothing new makes no epoch, and used bytes are not news") {
  Mds mds(1);
  auto epoch = mds->map().epoch;
  CHECK(mds.addOsd(1).ok());
  CHECK(mds.addOsd(1, [](auto o) { o.setBytesUsed(1 << 20); }).ok());
  CHECK(mds->map().epoch == epoch);
  CHECK(mds->map().osd(OsdId(1))->bytesUsed == 1 << 20);
  mds.osdState(1, false);
  CHECK(mds.addOsd(1).ok());
  CHECK(mds->map().epoch.value == epoch.value + 2);
  CHECK(mds->map().osd(OsdId(1))->up);
}

TEST_CASE("osdRegister: it stays out when it was put out") {
  Mds mds(1);
  mds.osdIn(1, false);
  mds.addOsd(1, [](auto o) { o.setIncarnation(9); });
  CHECK_FALSE(mds->map().osd(OsdId(1))->in);
}

TEST_CASE("osdRegister: weight is size, and never nothing") {
  Mds mds(0);
  auto weight = [&](uint64_t uuid, uint64_t bytes) {
    auto id = mds.addOsd(uuid, [&](auto o) { o.setBytesTotal(bytes); }).id();
    return mds->map().osd(OsdId(static_cast<uint32_t>(id)))->weight;
  };
  CHECK(weight(1, 1ull << 40) == 65536);
  CHECK(weight(2, 1ull << 39) == 32768);
  CHECK(weight(3, 4096) == 1);
  CHECK(weight(4, UINT64_MAX) == UINT32_MAX);
}

TEST_CASE("osdRegister: groups are placed when there are enough OSDs, and kept when used") {
  Mds mds(0, {}, 2);
  for (auto& g : groups(mds)) CHECK(g.osds.empty());
  mds.addOsd(1);
  for (auto& g : groups(mds)) CHECK(g.osds.empty());  // an incomplete group takes no writes
  mds.addOsd(2);
  auto placed = groups(mds);
  for (auto& g : placed) {
    CHECK(g.osds.size() == 2);
    CHECK(g.epoch == mds->map().epoch);
  }
  CHECK(mds->map().poolByName("default")->failureDomain == schema::FailureDomain::HOST);
  mds.alloc(mds.file("f"), 0, 1);
  // Once a chunk exists, an empty OSD does not displace an in-sync member.
  mds.addOsd(3);
  for (size_t i = 0; i < placed.size(); ++i) CHECK(groups(mds)[i].osds == placed[i].osds);
  placed = groups(mds);
  mds.reopen();
  CHECK(groups(mds) == placed);
  CHECK(mds->map().cluster == Mds::kCluster);
}

TEST_CASE("osdRegister: a store that was set back is not in sync") {
  using Ids = std::vector<OsdId>;
  const OsdId a{1}, b{2};
  Mds mds(2);
  mds.alloc(mds.file("f"), 0, 1);
  // Registers osd.2 under the last of `runs`. Its first run was 1.
  auto start = [&](std::vector<uint64_t> runs) {
    REQUIRE(mds.addOsd(2,
                       [&](auto o) {
                         o.setIncarnation(runs.back());
                         o.setRuns(kj::ArrayPtr<const uint64_t>(runs.data(), runs.size()));
                       })
                .ok());
  };
  const auto placed = groups(mds);
  start({1, 2});
  start({1, 2});     // a repeated request
  start({1, 2, 3});  // run 2 ended before it stored a map
  REQUIRE(groups(mds) == placed);

  SUBCASE("while the other OSD is up") {}
  SUBCASE("while it is joining") {
    mds.osdState(2, false);
    mds.osdState(2, true);
    REQUIRE(groups(mds)[0].joining == Ids{b});
  }
  SUBCASE("after both were marked down together") {
    REQUIRE(mds.run([](auto m) {
                 auto down = m.initOsdState(2);
                 for (uint32_t i = 0; i < 2; ++i) down[i].setId(i + 1);
               })
                .ok());
  }
  SUBCASE("if it is complete, or the last member beside a complete one") {
    REQUIRE(mds.run([](auto m) {
                 auto set = m.initPoolSet();
                 set.setName("default");
                 set.setSetMinSize(true);
                 set.setMinSize(2);
               })
                .ok());
    uint32_t first = 1;
    SUBCASE("complete") {
      first = 2;
    }
    SUBCASE("last") {}
    mds.osdState(first, false);
    mds.osdState(3 - first, false);
    REQUIRE(groups(mds)[0].complete == Ids{OsdId{first}});
  }
  const MapEpoch before = mds->map().epoch;
  start({1, 4});
  mds.reopen();
  for (const PlacementGroup& g : groups(mds)) {
    CHECK(g.osds == Ids{a});
    CHECK(g.joining == Ids{b});
    CHECK(g.complete.empty());
    CHECK(g.epoch > before);
  }
}

TEST_CASE("osdRegister: a store with less than its recorded progress is not in sync") {
  Mds mds(2);
  mds.alloc(mds.file("f"), 0, 1);
  const auto start = [&](uint64_t incarnation, uint64_t progress) {
    const auto fill = [&](auto o) {
      o.setIncarnation(incarnation);
      o.setProgress(progress);
    };
    REQUIRE(mds.addOsd(2, fill).ok());
  };
  const auto record = [&](uint64_t incarnation, uint64_t progress) {
    const auto fill = [&](auto m) {
      auto entry = m.initOsdProgress(1)[0];
      entry.setId(2);
      entry.setIncarnation(incarnation);
      entry.setProgress(progress);
    };
    REQUIRE(mds.run(fill).ok());
  };
  const auto placed = groups(mds);
  start(2, 10);
  record(2, 20);
  start(3, 20);
  record(2, 99);  // of a run that has ended
  start(4, 20);
  record(4, 30);
  start(4, 20);  // a late copy of the request
  start(5, 0);   // an older program
  mds.reopen();
  REQUIRE(groups(mds) == placed);

  start(6, 29);
  for (const PlacementGroup& g : groups(mds)) CHECK(g.osds == std::vector{OsdId{1}});
  CHECK(mds->progressOf(OsdId{2}) == 29);
}

TEST_CASE("osdRegister: a store from before the last run stays where it is the only copy") {
  Mds mds(1, {}, 1);
  mds.alloc(mds.file("f"), 0, 1);
  const auto placed = groups(mds);
  REQUIRE(mds.addOsd(1,
                     [](auto o) {
                       o.setIncarnation(7);
                       o.setRuns({6, 7});
                     })
              .ok());
  CHECK(groups(mds) == placed);
}

TEST_CASE("osdRegister: OSDs of one host fill a pool whose domain is chosen") {
  Mds mds(0, {}, 3);
  for (uint64_t i = 1; i <= 3; ++i) mds.addOsd(i, [](auto o) { o.setHost("one"); });
  for (auto& g : groups(mds)) CHECK(g.osds.size() == 3);
  CHECK(mds->map().poolByName("default")->failureDomain == schema::FailureDomain::OSD);
}

TEST_CASE("osdRegister: refusals") {
  Mds mds(0);
  auto epoch = mds->map().epoch;
  CHECK(mds.addOsd(1, [](auto o) { o.getUuid().setHi(0), o.getUuid().setLo(0); }).code() ==
        Errc::kInvalid);
  CHECK(mds.addOsd(1, [](auto o) { o.setAddr(""); }).code() == Errc::kInvalid);
  CHECK(mds.addOsd(1, [](auto o) { o.setHost(std::string(5000, 'h')); }).code() == Errc::kInvalid);
  CHECK(mds->map().epoch == epoch);
  CHECK(mds->map().osds.empty());
  CHECK(mds.addOsd(1).id() == 1);
}

TEST_CASE("osdRegister: as long as nothing is stored, whoever comes gets a share of all groups") {
  Mds mds(0);
  for (uint64_t uuid = 1; uuid <= 3; ++uuid) mds.addOsd(uuid);
  auto shares = [&] {
    std::map<OsdId, size_t> n;
    for (const auto& g : groups(mds))
      for (OsdId id : g.osds) ++n[id];
    return n;
  };
  CHECK(shares().size() == 3);
  mds.addOsd(4);
  mds.addOsd(5);
  CHECK(shares().size() == 5);
  for (const auto& [id, n] : shares()) CHECK(n * 5 * 2 > groups(mds).size() * 3);
  // Once a chunk exists, a new OSD first joins, and takes its share when it has the data.
  auto f = mds.file("f");
  mds.alloc(f, 0, 1);
  const auto before = groups(mds);
  mds.addOsd(6);
  size_t joined = 0, reordered = 0;
  for (size_t i = 0; i < before.size(); ++i) {
    const PlacementGroup now = groups(mds)[i];
    CHECK(std::set(now.osds.begin(), now.osds.end()) ==
          std::set(before[i].osds.begin(), before[i].osds.end()));
    if (now.joining.empty()) {
      // A few groups change their primary, to balance primaries over the OSDs.
      reordered += now.osds != before[i].osds ? 1 : 0;
      CHECK((now.epoch == before[i].epoch) == (now.osds == before[i].osds));
      continue;
    }
    CHECK(now.osds == before[i].osds);
    CHECK(now.joining == std::vector{OsdId(6)});
    CHECK(now.epoch == mds->map().epoch);
    ++joined;
  }
  CHECK(reordered <= before.size() / 20);
  CHECK(joined * 6 * 2 > before.size() * 2);
  CHECK(joined * 6 < before.size() * 2 * 2);
}
