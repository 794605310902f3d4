// Scenarios for mounts that send their changes in batches (common/schema/BATCHES.md).
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/sim/batch_run.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {

TEST_CASE("batches: a mount shows exactly what the MDS stores afterwards") {
  forSeeds(3, [](uint64_t seed) {
    BatchRun run(seed);
    SimWorld& world = run.cluster.world;
    const InodeId copy = run.value(2, run.cluster.fs(2).mkdir(kRootInode, "copy", 0755, {})).ino;
    // Some seeds need more rounds to batch enough changes.
    for (int round = 0; round < 16 || run.instantNames < 20; ++round) {
      REQUIRE_MESSAGE(round < 200, "too few changes are batched");
      const size_t m = world.random().below(2);
      std::vector<std::pair<PathStep, Errc>> taken;
      for (uint64_t left = world.random().below(120); left > 0; --left) {
        const PathStep step = randomStep(world.random());
        taken.emplace_back(step, run.take(m, step));
      }
      const std::string shown = run.tree(m, TreeFacts::kStat);
      if (world.chance(0.2)) {
        world.kill(run.cluster.mdsNode());
        run.cluster.endMds();
        run.cluster.startMds();
      }
      REQUIRE(run.tree(1 - m, TreeFacts::kStat) == shown);
      for (const auto& [step, outcome] : taken)
        REQUIRE(run.take(BatchRun::kPlain, step, copy) == outcome);
      const std::string contents = run.tree(m);
      REQUIRE(contents == run.tree(BatchRun::kPlain, TreeFacts::kContents, copy));
      world.run(world.chance(0.8) ? 16s : 1s);  // unused leases become soft
    }
    run.check();
  });
}

TEST_CASE("batches: three mounts change one tree under faults, and no batch is refused") {
  forSeeds(4, [](uint64_t seed) {
    BatchRun run(seed);
    SimWorld& world = run.cluster.world;
    for (size_t m : {0, 0, 0, 1, 1, 2}) run.startAgent(m, 30);
    while (run.go(1200ms - world.elapsed() % 1200ms + upTo(world, 30ms)))
      if (world.chance(0.2)) world.chance(0.5) ? killDaemon(run) : disturb(run, 2s);
    run.finish();
    for (size_t m : {0, 1}) {
      std::string shown = run.tree(m, TreeFacts::kStat);
      shown += run.tree(m);
      const std::string plainStat = run.tree(BatchRun::kPlain, TreeFacts::kStat);
      CHECK(shown == plainStat + run.tree(BatchRun::kPlain));
    }
    CHECK(run.instant > 50);  // about 200 on average, and about 20 without batches
    run.check();
  });
}

TEST_CASE("batches: a read-only tree keeps all accepted changes, and takes no others") {
  forSeeds(2, [](uint64_t seed) {
    ClusterOptions options = BatchRun::kUsual;
    options.audit = true;  // its index finds the directories of hard links
    BatchRun run(seed, options);
    SimWorld& world = run.cluster.world;
    for (size_t m : {0, 0, 0, 1, 1, 2}) run.startAgent(m, 30);
    const auto intoBurst = [&] {
      return run.go(2400ms - world.elapsed() % 1200ms + upTo(world, 30ms));
    };
    while (intoBurst()) {
      run.cluster.administer([&](auto m) { m.initReadonlySet().setDir(run.top.value); });
      const std::string frozen = run.tree(BatchRun::kPlain);
      if (world.chance(0.3)) killDaemon(run);
      intoBurst();
      for (size_t m : {0, 1, 2}) REQUIRE(run.tree(m) == frozen);
      run.cluster.administer([&](auto m) { m.initReadonlyUnset().setDir(run.top.value); });
    }
    run.finish();
    CHECK(std::exchange(run.readOnlyErrors, 0) > 0);
    run.must({{PathStep::kWrite, "last", "x"}});
    run.check();
  });
}

TEST_CASE("batches: a crash leaves a prefix of the changes, with all that were synced") {
  forSeeds(4, [](uint64_t seed) {
    BatchRun run(seed);
    SimCluster& c = run.cluster;
    const auto pathOf = [](uint64_t i) { return (i % 2 == 0 ? "a/" : "b/") + std::to_string(i); };
    const uint64_t all = 700, synced = c.world.random().below(400);
    run.must({{PathStep::kMkdir, "a"}, {PathStep::kMkdir, "b"}});
    for (uint64_t i = 0; i < all; ++i) {
      if (i == synced) run.must({{PathStep::kSync}});
      run.must({{PathStep::kWrite, "new"}, {PathStep::kRename, "new", pathOf(i)}});
    }
    c.world.run(upTo(c.world, 2ms));
    seed % 2 == 0 ? c.losePower() : c.killMounts();
    c.startDaemons();
    for (size_t m : {0, 1, 2}) c.mount(m);
    uint64_t found = 0;
    for (uint64_t i = 0; i < all; ++i)
      if (run.result(1, statPath(c.fs(1), run.top, pathOf(i)))) REQUIRE(i == found++);
    CHECK(found >= synced);
    CHECK(run.instant > all);
    run.check();
  });
}

TEST_CASE("batches: after a loss, the mount refuses further changes") {
  forSeeds(1, [](uint64_t seed) {
    BatchRun run(seed);
    SimCluster& c = run.cluster;
    run.must({{PathStep::kWrite, "a", "precious"}});
    REQUIRE(run.result(0, c.fs(0).sync()));
    const std::string before = run.tree(0);
    const InodeId ino = run.value(0, statPath(c.fs(0), run.top, "a")).ino;
    auto handle = run.value(0, c.fs(0).open(ino, O_WRONLY)).handle;
    c.world.network().cut(c.clientHost(0), c.mdsHost());
    run.must({{PathStep::kLink, "a", "b"}, {PathStep::kMkdir, "c"}});
    CHECK(run.tree(1) == before);  // this expires the session
    c.world.network().healAll();
    for (auto kind : {PathStep::kUnlink, PathStep::kWrite, PathStep::kSync}) {
      CHECK(run.take(0, {kind, "a"}) == Errc::kIo);
      CHECK(!run.result(0, c.fs(0).sync()));
    }
    CHECK(!run.result(0, c.fs(0).write(std::move(handle), 0, c.clientEnv(0).buffers.zeroed(1))));
    CHECK(run.tree(0) == before);
    CHECK(!run.result(0, c.fs(0).unmount()));
    c.killMount(0);
    c.mount(0);
    run.check(1);
  });
}

TEST_CASE("batches: after a refusal, the mount drops its session and the changes that it showed") {
  forSeeds(1, [](uint64_t seed) {
    BatchRun run(seed);
    SimCluster& c = run.cluster;
    run.must({{PathStep::kWrite, "a", "precious"}});
    REQUIRE(run.result(0, c.fs(0).sync()));
    const std::string before = run.tree(0);
    run.must({{PathStep::kRename, "a", "b"}, {PathStep::kMkdir, "c"}});
    // A correct MDS refuses no batch, so the test makes it forget the delegation.
    const_cast<mds::Leases&>(c.mds().server().leases()).dropInode(run.top);
    REQUIRE(c.world.runUntil([&] { return run.lostSessions == 1; }, 1s));
    CHECK(run.take(0, {PathStep::kSync}) == Errc::kIo);
    CHECK(run.take(0, {PathStep::kUnlink, "a"}) == Errc::kIo);
    for (size_t m : {0, 1}) CHECK(run.tree(m) == before);
    c.killMount(0);
    c.mount(0);
    run.check(1);
  });
}

TEST_CASE("batches: reads and changes of the atime take effect in their order") {
  forSeeds(1, [](uint64_t seed) {
    BatchRun run(seed);
    client::Filesystem& fs = run.cluster.fs(0);
    client::AttrChange backdate;
    backdate.atime = {.ns = 1};
    std::map<InodeId, int64_t> shown;
    // Reads are reported after one second. Some changes are in the queue at that time.
    for (int i = 0; i < 400; ++i) {
      for (const bool readLast : {false, true}) {
        const auto file =
            run.value(0, fs.create(run.top, std::to_string(shown.size()), 0644, {}, O_RDWR));
        const InodeId ino = file.attr.ino;
        if (!readLast) run.value(0, fs.read(file.handle, 0, 1, {}));
        run.value(0, fs.setattr(ino, backdate));
        if (readLast) run.value(0, fs.read(file.handle, 0, 1, {}));
        shown[ino] = run.value(0, fs.getattr(ino)).atimeNs;
        REQUIRE((shown[ino] > 1) == readLast);
        REQUIRE(run.cluster.world.await(run.cluster.clientNode(0), fs.release(file.handle)));
      }
      run.cluster.world.run(3ms);
    }
    run.cluster.world.run(3s);
    for (const auto& [ino, atimeNs] : shown)
      REQUIRE(run.cluster.metadata().inode(ino)->atimeNs == atimeNs);
    run.check();
  });
}

TEST_CASE("batches: they end before a quota's limit, which holds exactly") {
  forSeeds(1, [](uint64_t seed) {
    BatchRun run(seed);
    run.must({{PathStep::kSync}});
    constexpr uint64_t kLimit = 10'200;
    run.cluster.administer([&](schema::Mutation::Builder m) {
      m.initQuotaSet().setDir(run.top.value);
      m.getQuotaSet().setHardInodes(kLimit);
    });
    run.cluster.world.run(2s);
    run.instant = 0;
    uint64_t made = 0;
    while (made <= kLimit && run.take(0, {PathStep::kMkdir, std::to_string(made)}) == Errc::kOk)
      ++made;
    CHECK(made == kLimit);
    CHECK(run.instant > 100);
    run.check();
  });
}

TEST_CASE("batches: a snapshot has the queued files and their data, and never changes") {
  forSeeds(2, [](uint64_t seed) {
    BatchRun run(seed);
    SimCluster& c = run.cluster;
    run.must({{PathStep::kSync}});
    const InodeId list = run.value(1, c.fs(1).lookup(run.top, ".snap")).ino;
    c.world.run(16s);
    run.must({{PathStep::kMkdir, "a"}, {PathStep::kMkdir, "a/b"}});
    for (int i = 0; i < 300; ++i) run.must({{PathStep::kWrite, "a/b/" + std::to_string(i), "old"}});
    const InodeId snapshot = run.value(1, c.fs(1).mkdir(list, "s", 0755, {})).ino;
    const std::string kept = run.tree(0);
    c.world.run(2s);
    run.must({{PathStep::kRename, "a/b/0", "a/b/x"},
              {PathStep::kWrite, "a/b/x", "new"},
              {PathStep::kUnlink, "a/b/1"}});
    CHECK(run.tree(1) != kept);
    CHECK(run.tree(1, TreeFacts::kContents, snapshot) == kept);

    run.must({{PathStep::kMkdir, "c"}, {PathStep::kMkdir, "c/.snap/t"}});
    c.world.run(2s);
    CHECK(run.take(0, {PathStep::kRmdir, "c"}) == Errc::kNotEmpty);
    run.must({{PathStep::kRmdir, "c/.snap/t"}, {PathStep::kRmdir, ".snap/s"}});
    run.check();
  });
}

}  // namespace cairn::sim::test
