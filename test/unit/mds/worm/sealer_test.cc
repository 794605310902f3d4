// A file is sealed once it has stopped changing, and then stays for its whole retention.
#include "mds/worm/records.h"
#include "test/unit/mds/server/lease_world.h"

namespace cairn::mds::test::sealer_test {

struct World : LeaseWorld {
  World() {
    REQUIRE(set(other, 20s, 4s) == Errc::kOk);
    sub = inoOf(c.makeDirectory(other, "sub"));
    kept = inoOf(c.create(sub, "kept"));
    REQUIRE(c.release(kept).code() == Errc::kOk);
    c.opens.clear();
  }
  ~World() { CHECK(rig.state().verify().empty()); }
  Errc set(InodeId at, Duration keep, Duration after) {
    const auto fill = [&](auto r) {
      auto rule = r.initMutate().initWormSet();
      rule.setDir(at.value);
      rule.setKeepSec(static_cast<uint32_t>(keep / 1s));
      rule.setAfterSec(static_cast<uint32_t>(after / 1s));
    };
    return admin.call(fill).code();
  }
  Errc unprotect() {
    return c.mutate([&](auto m) { m.initProtect().setIno(kept.value); }).code();
  }
  Errc change(const auto& fill) { return c.mutate(fill).code(); }
  bool sealedAfter(Duration time) {
    rig.world.run(time);
    return rig.state().inode(kept).value().protection.sealed();
  }

  Peer admin{rig.world, "admin", {schema::Hello::Role::ADMIN, kCluster, 0}};
  InodeId sub, kept;
};

TEST_CASE_FIXTURE(World, "worm: a file keeps its data and its path until the retention ends") {
  CHECK_FALSE(sealedAfter(3900ms));
  REQUIRE(sealedAfter(1500ms));
  REQUIRE(set(other, 1s, 0s) == Errc::kOk);
  rig.restartMds(sim::Crash::kProcess);
  rig.world.run(15s);
  CHECK(unprotect() == Errc::kPermission);
  CHECK(change(changes::unlink(sub, "kept")) == Errc::kPermission);
  CHECK(change(changes::rename(other, "sub", other, "new")) == Errc::kPermission);
  CHECK(change(changes::rename(kRootInode, "dir", kRootInode, "other", 2)) == Errc::kPermission);
  rig.world.run(5s);
  CHECK(change(changes::setxattr(kept, "user.x", "1")) == Errc::kPermission);
  SUBCASE("then it can be removed, and leaves no record") {
    CHECK(change(changes::unlink(sub, "kept")) == Errc::kOk);
    CHECK(change(changes::rename(other, "sub", other, "new")) == Errc::kOk);
    CHECK_FALSE(rig.state().worm().nextQueue({}).value());
  }
  SUBCASE("a file that is opened up is sealed again") {
    REQUIRE(unprotect() == Errc::kOk);
    CHECK_FALSE(sealedAfter(3s));
    CHECK(sealedAfter(3s));
  }
}

TEST_CASE_FIXTURE(World, "worm: a write that the recall brings in postpones the seal") {
  REQUIRE(a.lease(kept, true).code() == Errc::kOk);
  a.answers = false;
  REQUIRE(rig.until([&] { return !a.recalls.empty(); }));
  Duration clockError = 0s;
  SUBCASE("the client's clock is behind") {
    clockError = -1000h;
  }
  SUBCASE("the client's clock is ahead") {
    clockError = 1000h;
  }
  const auto written = a.mutate([&](auto m) {
    changes::commit(kept, 5)(m);
    m.getCommitWrite().setSetMtime(true);
    m.getCommitWrite().setMtimeNs(rig.node->reactor().wallNow() + clockError.count());
  });
  REQUIRE(written.code() == Errc::kOk);
  REQUIRE(a.giveBack(kept).code() == Errc::kOk);
  CHECK_FALSE(sealedAfter(1900ms));
  CHECK(sealedAfter(3s));
}

TEST_CASE_FIXTURE(World, "worm: a silent writer keeps its session, and its file stays open") {
  REQUIRE(a.lease(kept, true).code() == Errc::kOk);
  a.die();
  CHECK_FALSE(sealedAfter(9s));  // the session times out after 10 s
  CHECK_FALSE(rig.state().map().fenced(SessionId{a.session}));
  CHECK(sealedAfter(8s));
}

TEST_CASE_FIXTURE(World, "worm: an unanswered recall does not hold up other files") {
  REQUIRE(a.lease(kept, true).code() == Errc::kOk);
  a.answers = false;
  REQUIRE(rig.until([&] { return !a.recalls.empty(); }));
  kept = inoOf(c.create(sub, "second"));
  CHECK(sealedAfter(8s));
}

TEST_CASE_FIXTURE(World, "worm: a working file is sealed once its directory has another name") {
  REQUIRE(change(changes::rename(other, "sub", other, ".cairn-s3")) == Errc::kOk);
  CHECK_FALSE(sealedAfter(10s));
  REQUIRE(change(changes::rename(other, ".cairn-s3", other, "sub")) == Errc::kOk);
  CHECK(sealedAfter(3s));
}

TEST_CASE_FIXTURE(World, "worm: writers get time to go on after an outage of the MDS") {
  REQUIRE_FALSE(sealedAfter(3s));
  rig.stopMds();
  rig.world.run(5s);
  rig.startMds();
  CHECK_FALSE(sealedAfter(2s));
  CHECK(sealedAfter(6s));
}

TEST_CASE_FIXTURE(World, "worm: a new delay also applies to the files that wait") {
  REQUIRE_FALSE(sealedAfter(3s));
  REQUIRE(set(other, 0s, 100h) == Errc::kOk);
  REQUIRE_FALSE(sealedAfter(6s));
  REQUIRE(set(other, 0s, 4s) == Errc::kOk);
  CHECK(sealedAfter(4s));
}

TEST_CASE_FIXTURE(World, "worm: each name of a sealed file pins its directory") {
  const InodeId second = inoOf(c.makeDirectory(other, "second"));
  REQUIRE(change(changes::link(kept, second, "link")) == Errc::kOk);
  REQUIRE(sealedAfter(6s));
  for (const char* name : {"sub", "second"})
    CHECK(change(changes::rename(other, name, other, "new")) == Errc::kPermission);
}

TEST_CASE_FIXTURE(World, "worm: nothing crosses the border") {
  CHECK(change(changes::link(file, sub, "in")) == Errc::kCrossDevice);
  CHECK(change(changes::link(kept, dir, "out")) == Errc::kCrossDevice);
  CHECK(change(changes::rename(kRootInode, "dir", sub, "in")) == Errc::kCrossDevice);
  CHECK(change(changes::rename(sub, "kept", dir, "file", 2)) == Errc::kCrossDevice);
  CHECK(change(changes::rename(kRootInode, "other", dir, "whole")) == Errc::kOk);
  CHECK(change(changes::setxattr(sub, "user.cairn.kind", "kv")) == Errc::kPermission);
  CHECK(set(dir, 1h, 1h) == Errc::kNotEmpty);
  CHECK(set(sub, 1h, 1h) == Errc::kInvalid);
}

}  // namespace cairn::mds::test::sealer_test
