// Pools with several members of a group in one failure domain.
#include "common/cluster/mix64.h"
#include "mds/cluster/placement.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

// A 4+2 pool with an automatic failure domain. OSD n is on the host "h" + (n - 1) / 3.
struct ThreeHosts {
  explicit ThreeHosts(uint16_t rules = kCommandRules) : mds(0) {
    for (uint32_t i = 0; i < 9; ++i)
      mds.addOsd(i + 1, [i](auto o) { o.setHost("h" + std::to_string(i / 3)); });
    REQUIRE(mds.alloc(mds.file("f"), 0, 1).ok());
    const auto create = [](auto m) {
      auto p = m.initPoolCreate();
      p.setName("ec");
      p.setEcData(4);
      p.setEcParity(2);
      p.setAnyClass(true);
      p.setAutoDomain(true);
      p.setPgCount(32);
    };
    REQUIRE(mds.run(create, {.rules = rules}).ok());
  }
  const Pool& pool() { return *mds->map().poolByName("ec"); }
  Errc set(const std::function<void(schema::PoolSet::Builder)>& fill) {
    const auto change = [&](auto m) {
      m.initPoolSet().setName("ec");
      fill(m.getPoolSet());
    };
    return mds.run(change).code();
  }
  Errc setDomain(schema::FailureDomain kind, uint16_t perDomain) {
    return set([&](auto p) {
      p.setSetFailureDomain(true);
      p.setFailureDomain(kind);
      p.setPerDomain(perDomain);
    });
  }
  Errc setPrimary(const char* name) {
    return set([&](auto p) {
      p.setSetPrimaryDomain(true);
      p.setPrimaryDomain(name);
    });
  }
  void finishMoves() {
    std::vector<Mds::Report> reports;
    for (uint32_t pg = 0; pg < pool().pgs.size(); ++pg)
      for (OsdId id : pool().pgs[pg].joining) reports.push_back({id, true, pg, pool().id});
    REQUIRE(mds.report(reports).ok());
  }
  Tolerance ofHosts() { return toleranceOf(mds->map(), pool(), schema::FailureDomain::HOST); }
  Tolerance ofOsds() { return toleranceOf(mds->map(), pool(), schema::FailureDomain::OSD); }

  Mds mds;
};

}  // namespace

TEST_CASE("perDomain: a new 4+2 pool survives one of three hosts, also after a rebuild") {
  for (bool paused : {false, true}) {
    ThreeHosts c;
    c.mds.reopen();
    CHECK(c.pool().perDomain == 2);
    CHECK(c.ofHosts() == Tolerance{1, 0});
    CHECK(c.ofOsds() == Tolerance{2, 1});
    REQUIRE(c.mds.pause(paused).ok());
    REQUIRE(c.mds.osdState(1, false).ok());
    REQUIRE(c.mds.osdIn(1, false).ok());
    CHECK(c.ofHosts() == Tolerance{0, 0});
    CHECK(c.ofOsds() == Tolerance{1, 0});
    c.finishMoves();
    CHECK(c.ofHosts() == Tolerance{1, 0});
  }
}

TEST_CASE("perDomain: an older command places as it did, and its pool can be changed") {
  using schema::FailureDomain;
  ThreeHosts c(kPerDomainSinceRules - 1);
  CHECK(c.pool().failureDomain == FailureDomain::OSD);
  CHECK(c.ofHosts() == Tolerance{0, 0});
  CHECK(sharesHostsNeedlessly(c.mds->map(), c.pool()));
  CHECK(c.setPrimary("h0") == Errc::kInvalid);
  CHECK(c.setDomain(FailureDomain::OSD, 2) == Errc::kInvalid);
  CHECK(c.setDomain(FailureDomain::HOST, 0) == Errc::kNoSpace);
  CHECK(c.setDomain(FailureDomain::HOST, 3) == Errc::kInvalid);
  CHECK(c.setDomain(FailureDomain::HOST, 2) == Errc::kOk);
  CHECK(c.ofOsds() == Tolerance{2, 1});
  CHECK(c.ofHosts() == Tolerance{0, 0});
  c.finishMoves();
  CHECK(c.ofHosts() == Tolerance{1, 0});
}

TEST_CASE("perDomain: the min-size can be lowered while a host is out") {
  ThreeHosts c;
  for (uint32_t osd : {1, 2, 3}) {
    REQUIRE(c.mds.osdState(osd, false).ok());
    REQUIRE(c.mds.osdIn(osd, false).ok());
  }
  CHECK(c.set([](auto p) {
    p.setSetMinSize(true);
    p.setMinSize(4);
  }) == Errc::kOk);
  for (const auto& group : c.pool().pgs) CHECK(group.inSync() == c.pool().minSize);
}

TEST_CASE("perDomain: primaries stay in their domain while it has a member") {
  ThreeHosts c;
  CHECK(c.setPrimary("h3") == Errc::kNotFound);
  REQUIRE(c.setPrimary("h1") == Errc::kOk);
  c.mds.reopen();
  REQUIRE(c.mds.osdState(4, false).ok());
  for (const auto& group : c.pool().pgs) {
    CHECK(c.mds->map().osd(group.osds.front())->host == "h1");
    CHECK(group.joining.empty());
  }
  REQUIRE(c.setDomain(schema::FailureDomain::OSD, 0) == Errc::kOk);
  CHECK(c.pool().primaryDomain.empty());
}

TEST_CASE("perDomain: the replay of an older command ignores it") {
  Mds mds;
  mds.rules = kPerDomainSinceRules - 1;
  REQUIRE(mds.createPool("p", 2, [](auto p) { p.setPerDomain(5); }).ok());
  CHECK(mds->map().poolByName("p")->perDomain == 1);
}

TEST_CASE("perDomain: it is not chosen for very unequal hosts") {
  ThreeHosts c;
  ClusterMap map = c.mds->map();
  Pool pool = c.pool();
  for (uint16_t expected : {2, 1}) {
    map.osds.at(OsdId{1}).weight *= 2;
    chooseFailureDomain(map, pool, true);
    CHECK(pool.perDomain == expected);
  }
}

TEST_CASE("perDomain: a host may fail at any moment of overlapping and paused moves") {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    ThreeHosts c;
    auto below = [random = seed](uint32_t n) mutable {
      return static_cast<uint32_t>((random = mix64(random)) % n);
    };
    for (uint32_t step = 0; step < 60; ++step) {
      CAPTURE(step);
      const uint32_t change = below(6);
      if (change == 0)
        c.mds.addOsd(100 + step, [&](auto o) { o.setHost("h" + std::to_string(below(4))); });
      if (change == 1) c.mds.pause(!c.mds->map().rebalancePaused);
      if (change >= 2) {
        const uint32_t osd = 1 + below(9);
        c.mds.osdIn(osd, below(3) != 0);
      }
      const ClusterMap map = c.mds->map();
      for (const auto& [id, pool] : map.pools) {
        std::vector<Mds::Report> reports;
        for (uint32_t pg = 0; pg < pool.pgs.size(); ++pg)
          for (OsdId osd : pool.pgs[pg].joining)
            if (below(4) == 0) reports.push_back({osd, true, pg, id});
        c.mds.report(reports);
        REQUIRE(toleranceOf(c.mds->map(), *c.mds->map().pool(id), schema::FailureDomain::HOST)
                    .withoutLoss >= 1);
      }
    }
  }
}

TEST_CASE("plan: gives the map of the real change, and changes nothing") {
  ThreeHosts c;
  const Pool before = c.pool();
  capnp::MallocMessageBuilder message;
  auto plan = message.initRoot<schema::Plan>();
  plan.initAdded(1)[0].setBytesTotal(kGiB);
  plan.setLost({1, 2, 3, 4});
  const ClusterMap afterLoss = c.mds->plan(plan).value();
  for (size_t g = 0; g < before.pgs.size(); ++g)
    CHECK(afterLoss.pool(before.id)->pgs[g].osds.empty() ==
          (std::ranges::count(before.pgs[g].osds, OsdId(4)) == 1));

  plan = message.initRoot<schema::Plan>();
  auto out = plan.initOsds(1)[0];
  out.setId(1);
  out.setSetIn(true);
  const ClusterMap planned = c.mds->plan(plan).value();
  CHECK(c.pool().pgs == before.pgs);
  CHECK(c.mds->map().osds.size() == 9);
  REQUIRE(c.mds.osdIn(1, false).ok());
  c.finishMoves();
  for (size_t g = 0; g < before.pgs.size(); ++g)
    CHECK(planned.pool(before.id)->pgs[g].osds == c.pool().pgs[g].osds);
}

TEST_CASE("ssdCopies: is stored, and ignored in an older command") {
  ThreeHosts c;
  for (const uint16_t rules : {kPerDomainSinceRules, kHybridSinceRules}) {
    const std::string name = std::to_string(rules);
    const auto create = [&](auto m) {
      auto p = m.initPoolCreate();
      p.setName(name);
      p.setReplicas(3);
      p.setAnyClass(true);
      p.setSsdCopies(2);
    };
    REQUIRE(c.mds.run(create, {.rules = rules}).ok());
    c.mds.reopen();
    CHECK(c.mds->map().poolByName(name)->ssdCopies == (rules == kHybridSinceRules ? 2 : 0));
  }
}
