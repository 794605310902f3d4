#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

// OSDs on hosts of their own, with something stored in three copies.
struct Maintained {
  explicit Maintained(uint32_t osds) : mds(osds, {}, 3) {
    CHECK(mds.alloc(mds.file("f"), 0, 1).ok());
  }
  Errc set(std::vector<uint32_t> ids, uint32_t forSec, bool force = false, bool expired = false) {
    const Answer answer = mds.run([&](auto m) {
      auto change = m.initOsdMaintenance();
      change.setOsds(kj::arrayPtr<const uint32_t>(ids.data(), ids.size()));
      change.setForSec(forSec);
      change.setForce(force);
      change.setExpired(expired);
    });
    return answer.code();
  }
  bool has(uint32_t id) { return mds->map().osd(OsdId(id))->inMaintenance(); }
  void catchUp() {
    std::vector<Mds::Report> reports;
    for (const auto& [poolId, pool] : mds->map().pools)
      for (uint32_t pg = 0; pg < pool.pgs.size(); ++pg)
        for (OsdId id : pool.pgs[pg].joining) reports.push_back({id, true, pg, poolId});
    CHECK(mds.report(reports).ok());
  }
  Mds mds;
};

}  // namespace

TEST_CASE("osdMaintenance: the next OSD waits until the previous one is back in sync") {
  Maintained c(3);
  CHECK(c.set({1, 2}, 100) == Errc::kInvalid);
  CHECK(c.set({1, 9}, 100) == Errc::kNotFound);
  CHECK_FALSE(c.has(1));
  REQUIRE(c.set({1}, 100) == Errc::kOk);
  CHECK(c.set({2}, 100) == Errc::kBusy);  // although osd.1 is still up
  CHECK(c.mds.osdState(1, false).ok());
  c.mds.reopen();
  CHECK(c.mds.run([](auto m) { m.setOsdsLost({1}); }).ok());
  CHECK(c.mds->map().osd(OsdId(1))->in);
  CHECK(c.mds.addOsd(1).ok());
  CHECK(c.has(1));
  CHECK(c.set({1}, 0) == Errc::kBusy);  // it is catching up
  CHECK(c.set({1}, 0, true) == Errc::kOk);
  CHECK(c.set({2}, 100) == Errc::kBusy);
  c.catchUp();
  CHECK(c.set({2}, 100) == Errc::kOk);
}

TEST_CASE("osdMaintenance: an OSD that is down blocks others, but not its own maintenance") {
  Maintained c(3);
  CHECK(c.mds.osdState(3, false).ok());
  CHECK(c.set({1}, 100) == Errc::kBusy);
  CHECK(c.set({3}, 100) == Errc::kOk);
  CHECK(c.set({1}, 100, true) == Errc::kOk);
  CHECK(c.set({1}, 200) == Errc::kBusy);  // it still runs, and must not be stopped
  CHECK(c.set({3}, 200) == Errc::kOk);
}

TEST_CASE("osdMaintenance: every pool counts, and so do moves that are not finished") {
  Maintained c(3);
  CHECK(c.mds.addOsd(4).ok());
  CHECK(c.set({1}, 100) == Errc::kOk);
  CHECK(c.set({4}, 100) == Errc::kBusy);  // it is in no group yet, but in targets beside osd.1
  CHECK(c.set({1}, 0) == Errc::kOk);
  CHECK(c.mds.createPool("single", 1).ok());
  CHECK(c.set({1}, 100) == Errc::kInvalid);
}

TEST_CASE("osdMaintenance: the expiry spares a maintenance that was prolonged") {
  Maintained c(3);
  CHECK(c.set({1}, 100) == Errc::kOk);
  CHECK(c.set({1}, 0, true, true) == Errc::kOk);
  CHECK(c.has(1));
  c.mds.now += Duration(100s).count();
  CHECK(c.set({1}, 0, true, true) == Errc::kOk);
  CHECK_FALSE(c.has(1));
}
