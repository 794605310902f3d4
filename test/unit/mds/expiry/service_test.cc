// Expiry removes a file after a whole period without use, and in no other case.
#include <ctime>

#include "common/kv/kv.h"
#include "mds/expiry/rules.h"
#include "mds/state/keys.h"
#include "test/unit/mds/server/lease_world.h"

namespace cairn::mds::test::expiry_test {

struct World : LeaseWorld {
  World() { c.opens.clear(); }
  ~World() { CHECK(rig.state().verify().empty()); }
  void set(InodeId at, Duration after,
           const std::function<void(schema::ExpirySet::Builder)>& more = {}) {
    const auto done = admin.call([&](auto r) {
      auto rule = r.initMutate().initExpirySet();
      rule.setDir(at.value);
      rule.setAfterSec(static_cast<uint32_t>(after / 1s));
      if (more) more(rule);
    });
    REQUIRE(done.code() == Errc::kOk);
  }
  void unset(InodeId at) {
    const auto fill = [=](auto r) { r.initMutate().initExpiryUnset().setDir(at.value); };
    REQUIRE(admin.call(fill).code() == Errc::kOk);
  }
  InodeId closedFile(InodeId in, const std::string& name) {
    const InodeId ino = inoOf(c.create(in, name));
    REQUIRE(c.release(ino).code() == Errc::kOk);
    return ino;
  }
  InodeId nested(InodeId in, int levels) {
    while (levels-- > 0) in = inoOf(c.makeDirectory(in, "d"));
    return in;
  }
  bool survives(InodeId ino, Duration time) {
    rig.world.run(time);
    return rig.state().inode(ino).has_value();
  }
  // With a rule of 10 s.
  bool lastsOnePeriod(InodeId ino) { return survives(ino, 9s) && !survives(ino, 3s); }
  WallNs clock() { return rig.node->reactor().wallNow(); }

  Peer admin{rig.world, "admin", {schema::Hello::Role::ADMIN, kCluster, 0}};
};

TEST_CASE_FIXTURE(World, "expiry: an old file gets a whole period when it comes under a rule") {
  const InodeId outside = closedFile(kRootInode, "outside");
  const InodeId tree = inoOf(c.makeDirectory(other, "tree")), old = closedFile(tree, "old");
  set(dir, 10s);
  rig.world.run(20s);
  SUBCASE("a new rule") {
    set(other, 10s);
  }
  SUBCASE("a stricter rule") {
    set(other, 1h, [](auto rule) { rule.setNow(true); });
    set(other, 10s);
  }
  SUBCASE("a moved directory") {
    REQUIRE(c.mutate(changes::rename(kRootInode, "other", dir, "in")).code() == Errc::kOk);
  }
  SUBCASE("an exchanged directory") {
    closedFile(dir, "x");
    REQUIRE(c.mutate(changes::rename(dir, "x", other, "tree", 2)).code() == Errc::kOk);
  }
  SUBCASE("the end of an exemption") {
    set(tree, 0s);
    set(other, 10s);
    rig.world.run(20s);
    unset(tree);
  }
  SUBCASE("the end of a directory's protection") {
    set(other, 10s);
    for (uint8_t flags : {1, 0}) {
      if (flags == 0) rig.world.run(20s);
      const auto done = c.mutate([&](auto m) {
        m.initProtect().setIno(tree.value);
        m.getProtect().setFlags(flags);
      });
      REQUIRE(done.code() == Errc::kOk);
    }
  }
  CHECK(lastsOnePeriod(old));
  CHECK(survives(outside, 0s));
}

TEST_CASE_FIXTURE(World, "expiry: setting the same rule again, or a crash, postpones nothing") {
  set(dir, 10s);
  rig.world.run(6s);
  set(dir, 10s);
  rig.restartMds(sim::Crash::kProcess);
  rig.world.run(1s);
  REQUIRE(c.getattr(kRootInode).code() == Errc::kOk);  // acknowledges the file's creation
  CHECK_FALSE(survives(file, 8s));
}

TEST_CASE_FIXTURE(World, "expiry: an unreadable rule keeps only its files, and can be unset") {
  const InodeId inner = inoOf(c.makeDirectory(dir, "inner")), apart = closedFile(other, "apart");
  InodeId kept = inner;
  SUBCASE("its directory is empty") {}
  SUBCASE("its directory has a file") {
    kept = closedFile(inner, "kept");
  }
  set(inner, 0s);
  for (InodeId at : {dir, other}) set(at, 10s, [](auto rule) { rule.setDirsFrom(1); });
  rig.stopMds();
  {
    sim::SimNode& node = rig.world.addNode("mds");
    auto kv = node.kv().open(node.reactor(), "data/meta", {}).value();
    std::string record = kv->get(keys::expiryRule(inner)).value();
    std::ranges::reverse(record);
    KvBatch batch;
    batch.put(keys::expiryRule(inner), record);
    REQUIRE(kv->write(batch, true));
  }
  rig.startMds();
  rig.world.run(1s);
  REQUIRE(c.getattr(kRootInode).code() == Errc::kOk);  // acknowledges the creations
  CHECK(survives(kept, 20s));
  CHECK_FALSE(survives(file, 0s));
  CHECK_FALSE(survives(apart, 0s));
  const Got status = admin.call([](auto r) { r.setStatus(); });
  std::string problems;
  for (auto problem : status.reply().getStatus().getProblems()) problems += problem.cStr();
  CHECK_MESSAGE(problems.contains("/dir/inner"), problems);
  unset(inner);
  CHECK(survives(kept, 9s));
  CHECK_FALSE(survives(kept, 4s));
}

TEST_CASE_FIXTURE(World, "expiry: a jump of the clock makes all ages begin again") {
  set(dir, 10s);
  rig.node->reactor().simClock().setWallOffset(1000h);
  CHECK(survives(file, 9s));
  CHECK_FALSE(survives(file, 4s));
}

TEST_CASE_FIXTURE(World, "expiry: a period begins at the last close, even without a read") {
  set(dir, 10s);
  Duration openFor = 0s;
  SUBCASE("a short open") {}
  SUBCASE("a long open") {
    openFor = 33s;
  }
  SUBCASE("through a name outside") {
    REQUIRE(c.mutate(changes::link(file, other, "link")).code() == Errc::kOk);
  }
  rig.world.run(8s);
  REQUIRE(a.openFor(file, false).code() == Errc::kOk);
  rig.world.run(openFor);
  REQUIRE(a.release(file).code() == Errc::kOk);
  rig.world.run(10s);
  CHECK(rig.state().lookup(dir, "file").has_value());
  CHECK(a.recalls.empty());
  rig.world.run(5s);
  CHECK_FALSE(rig.state().lookup(dir, "file").has_value());
  CHECK(held(a, file) == LeaseMode::kNone);
}

TEST_CASE_FIXTURE(World, "expiry: a client cannot pass off its removal as an expiry") {
  set(dir, 1h);
  const auto forged = a.mutate([&](auto m) {
    changes::unlink(dir, "file")(m);
    m.getRemove().setExpired(true);
  });
  CHECK(forged.code() == Errc::kPermission);
}

TEST_CASE_FIXTURE(World, "expiry: a use during the recall keeps the file") {
  REQUIRE(a.lease(file, true).code() == Errc::kOk);
  a.answers = false;
  set(dir, 10s);
  REQUIRE(rig.until([&] { return !a.recalls.empty(); }));
  SUBCASE("a write") {
    const auto written = a.mutate([&](auto m) {
      changes::commit(file, 5)(m);
      m.getCommitWrite().setSetMtime(true);
      m.getCommitWrite().setMtimeNs(clock());
    });
    REQUIRE(written.code() == Errc::kOk);
  }
  SUBCASE("a read") {
    REQUIRE(a.mutate(changes::accessed({file}, clock())).code() == Errc::kOk);
  }
  SUBCASE("an open") {
    REQUIRE(a.open(file).code() == Errc::kOk);
    REQUIRE(a.release(file).code() == Errc::kOk);
  }
  SUBCASE("the rule ends") {
    unset(dir);
  }
  a.answers = true;
  REQUIRE(a.giveBack(file).code() == Errc::kOk);
  CHECK(survives(file, 5s));
}

TEST_CASE_FIXTURE(World, "expiry: a rule that ignores reads waits only for the close") {
  REQUIRE(a.openFor(file, false).code() == Errc::kOk);
  set(dir, 10s, [](auto rule) { rule.setIgnoreReads(true); });
  CHECK(survives(file, 20s));
  REQUIRE(a.mutate(changes::accessed({file}, clock())).code() == Errc::kOk);
  REQUIRE(a.release(file).code() == Errc::kOk);
  CHECK_FALSE(survives(file, 2s));
}

TEST_CASE_FIXTURE(World, "expiry: --now allows for the reads that relatime did not record") {
  const InodeId unread = closedFile(dir, "unread");
  REQUIRE(a.mutate(changes::accessed({file}, clock())).code() == Errc::kOk);
  rig.world.run(20s);
  set(dir, 10s, [](auto rule) { rule.setNow(true); });
  CHECK_FALSE(survives(unread, 2s));
  CHECK(survives(file, 0s));
}

TEST_CASE_FIXTURE(World, "expiry: a silent mount keeps its session") {
  REQUIRE(a.lookup(dir, "file").code() == Errc::kOk);
  a.die();
  set(dir, 1s);
  CHECK(survives(file, 9s));  // the session times out after 10 s
  CHECK_FALSE(rig.state().map().fenced(SessionId{a.session}));
}

TEST_CASE_FIXTURE(World, "expiry: empty directories go from the given depth on") {
  const InodeId user = inoOf(c.makeDirectory(dir, "user"));
  const InodeId job = inoOf(c.makeDirectory(user, "new"));
  set(dir, 2s);
  REQUIRE(c.rename(user, "new", "job").code() == Errc::kOk);  // verify() finds a leftover record
  CHECK(survives(job, 5s));
  set(dir, 2s, [](auto rule) { rule.setDirsFrom(2); });
  CHECK_FALSE(survives(job, 4s));
  CHECK(survives(user, 5s));
}

TEST_CASE_FIXTURE(World, "expiry: a pass does not read the ancestors of each directory") {
  const InodeId bottom = nested(other, 2000), deep = closedFile(bottom, "deep");
  set(other, 1s);
  // Simulated time stands still while the server works, so the test compares CPU times.
  const std::clock_t start = std::clock();
  for (int i = 0; i < 10; ++i) REQUIRE(rig.state().expiry().termsIn(bottom)->active());
  const std::clock_t tenWalks = std::clock() - start;
  CHECK_FALSE(survives(deep, 5s));
  CHECK(std::clock() - start < 30 * tenWalks);  // a walk for each level would take 100 or more
}

TEST_CASE_FIXTURE(World, "expiry: only a few deep files are removed at once") {
  const InodeId bottom = nested(other, 1000);
  uint64_t left = 30, mostAtOnce = 0;
  for (uint64_t i = 0; i < left; ++i) closedFile(bottom, std::to_string(i));
  rig.world.run(5s);
  set(bottom, 1s, [](auto rule) { rule.setNow(true); });
  CHECK(rig.until(
      [&] {
        const uint64_t before = std::exchange(left, rig.state().inode(bottom)->size);
        mostAtOnce = std::max(mostAtOnce, before - left);
        return left == 0;
      },
      900ms));  // one pass removes them all
  CHECK(mostAtOnce <= 4);
}

}  // namespace cairn::mds::test::expiry_test
