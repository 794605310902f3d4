// Scenarios in which all mounts write, copy and read the same blocks under repeated failures, in
// replicated and erasure-coded pools. Each block's history must be linearizable, and writes
// acknowledged as durable must survive every crash.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <cstring>

#include "test/sim/administrator.h"
#include "test/sim/failures.h"
#include "test/sim/redundancy.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

// Uses few groups, so that changes of different chunks share a group.
ClusterOptions fewGroups(uint64_t seed, size_t more) {
  ClusterOptions o = copiesOrShards(seed, more);
  o.clients = 3;
  o.stripedGroups = 1u << seed / 4 % 3;
  return o;
}

constexpr const char* kBallast = "ballast";

// Fills all free space.
Task<void> fill(Env& env, client::Filesystem& fs) {
  auto made = co_await fs.create(kRootInode, kBallast, 0644, {}, O_RDWR | O_CREAT | O_DIRECT);
  if (!made) co_return;
  const Buffer data = env.buffers.get(256 * kKiB);
  std::memset(data.data(), 'b', data.size());
  for (uint64_t at = 0; co_await fs.write(made->handle, at, data);) at += data.size();
  co_await fs.release(made->handle);
}

}  // namespace

TEST_CASE("blocks: daemons, network and mounts fail, and others before that is mended") {
  forSeeds(6, [](uint64_t seed) {
    // A killed mount loses its buffered writes, unless all writes are direct.
    const bool direct = seed / 2 % 2 == 0;
    BlocksRun run(seed, fewGroups(seed, seed / 2 % 2), {.direct = direct});
    SimWorld& world = run.cluster.world;
    run.begin(100);
    while (run.go(upTo(world, 1s))) {
      switch (world.random().below(6)) {
        case 0:
          killDaemon(run);
          break;
        case 1:
          disturb(run, 3s);
          break;
        case 2:
          longAbsence(run, mayBeAway(run.cluster.options()));
          break;
        case 3:
          if (direct) run.killMount(20);
          break;
        default:
          killInTurn(run);
      }
    }
    run.finish();
    world.run(5s);
    run.cluster.waitForService();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("blocks: power is lost, and lost again while what it left is made good") {
  forSeeds(4, [](uint64_t seed) {
    BlocksRun run(seed, fewGroups(seed, seed / 2 % 2), {.direct = seed / 2 % 2 == 0});
    SimCluster& c = run.cluster;
    for (int round = 0; round < 4; ++round) {
      run.begin(1000);
      run.go(upTo(c.world, 2s));
      if (c.world.chance(0.5)) disturb(run, 1s);
      if (c.world.chance(0.3)) killInTurn(run);
      if (c.world.chance(0.8)) untilStaged(run);
      losePowerInTurn(c);
      run.judge();
      c.world.network().healAll();
      c.startDaemons();
      run.mountAgain();
    }
    run.begin(20);
    run.finish();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("blocks: one disk lies") {
  forSeeds(2, [](uint64_t seed) {
    BlocksRun run(seed, fewGroups(seed, seed / 2 % 2), {.direct = seed / 2 % 2 == 0});
    SimCluster& c = run.cluster;
    const size_t liar = c.world.random().below(c.osds());
    c.diskOf(liar) = lies(c, liar);
    run.begin(100);
    while (run.go(upTo(c.world, 1s))) {
      if (c.options().striped && mayBeAway(c.options()) == 1) continue;
      if (c.world.chance(0.5)) longAbsence(run, 1);
      c.waitForService();
    }
    run.finish();
    c.diskOf(liar) = {};
    c.scrub();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("blocks: all disks are full") {
  uint64_t refused = 0;
  forSeeds(2, [&](uint64_t seed) {
    ClusterOptions options = fewGroups(seed, 0);
    options.storeBytes = 16 * kMiB;
    BlocksRun run(seed, options, {.direct = true, .full = true});
    SimCluster& c = run.cluster;
    REQUIRE(c.world.await(c.clientNode(0), fill(c.clientEnv(0), c.fs(0))));
    run.begin(100);
    while (run.go(upTo(c.world, 1s)))
      if (c.world.chance(0.5)) c.world.chance(0.5) ? killInTurn(run) : disturb(run, 2s);
    run.finish();
    refused += run.refused();
    // Blocks shared between files may be stored separately on a rebuilt disk, which can take more
    // space than is free.
    REQUIRE(c.world.await(c.clientNode(0), c.fs(0).unlink(kRootInode, kBallast))->has_value());
    c.world.run(5s);
    c.waitForService();
    run.check(Equality::kBelowSize);
  });
  if (!numberOf("CAIRN_SEED")) CHECK(refused > 0);
}

TEST_CASE("blocks: an administrator changes the cluster meanwhile") {
  forSeeds(4, [](uint64_t seed) {
    ClusterOptions options = fewGroups(seed, 0);
    options.ssds = options.width();
    options.osds = 2 * options.width();
    BlocksRun run(seed, options, {.direct = seed / 2 % 2 == 0});
    SimCluster& c = run.cluster;
    Administrator administrator(run);
    run.begin(150);
    while (run.go(upTo(c.world, 1s))) {
      administrator.act();
      if (c.world.chance(0.3)) c.world.chance(0.5) ? killInTurn(run) : disturb(run, 2s);
    }
    run.finish();
    c.world.run(5s);
    administrator.finish();
    c.waitForService();
    run.check(Equality::kBelowSize);
  });
}

}  // namespace cairn::sim::test
