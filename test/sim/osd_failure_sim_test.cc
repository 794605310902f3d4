// Scenarios in which OSDs are away for long, are lost or are added, and data moves. Applications
// see only delays. In the end every group has all its copies, which are identical, or all its
// shards, which form valid code words.
#include <doctest/doctest.h>

#include <utility>

#include "test/sim/failures.h"
#include "test/sim/redundancy.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {

TEST_CASE("OSDs: away for longer than their lease, as many as may be") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, seed / 2 % 3));
    run.begin(120);
    while (run.go(upTo(run.cluster.world, 1s))) {
      longAbsence(run, mayBeAway(run.cluster.options()));
      run.cluster.waitForService();
    }
    run.finish();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("OSDs: stay in their groups when the MDS is away for longer than their lease") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, seed / 2 % 3));
    SimCluster& c = run.cluster;
    for (int round = 0; round < 3; ++round) {
      c.waitForService();
      c.endMds();
      c.world.run(2s + upTo(c.world, 1s));
      c.startMds();
      CHECK_FALSE(c.world.runUntil([&] { return !c.whole(); }, 3s));
    }
  });
}

TEST_CASE("OSDs: away for long, while the network and the other daemons fail too") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, seed / 2 % 3));
    run.begin(100);
    SimWorld& world = run.cluster.world;
    while (run.go(upTo(world, 1s))) {
      switch (world.random().below(3)) {
        case 0:
          longAbsence(run, mayBeAway(run.cluster.options()));
          break;
        case 1:
          untilStaged(run);
          killDaemon(run);
          break;
        default:
          disturb(run, 4s);
      }
    }
    run.finish();
    world.run(5s);
    run.cluster.waitForService();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("OSDs: disks are lost, and what they held is made from the others") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, 1 + seed / 2 % 2, 3s));
    SimCluster& c = run.cluster;
    run.begin(120);
    for (int round = 0; round < 2; ++round) {
      run.go(upTo(c.world, 2s));
      // Lose one OSD, which the others can replace at once, or as many as the pool tolerates.
      const bool one = mayBeAway(c.options()) == 1 || c.world.chance(0.5);
      const auto lost = someOsds(c, one ? 1 : mayBeAway(c.options()));
      untilStaged(run);
      std::vector<OsdId> gone;
      for (size_t i : lost) {
        gone.push_back(c.osd(i).id());
        c.loseOsd(i);
      }
      c.world.run(6s);  // down, then out
      run.judge();
      if (one)
        REQUIRE_MESSAGE(c.world.runUntil([&] { return c.whole(); }, 120s),
                        "what was lost is not made again");
      // Groups that accept no writes without these OSDs still list them, so removal needs force.
      for (OsdId id : gone) c.removeOsd(id, !one);
      for (size_t i : lost) c.startOsd(i);  // a new disk
      c.waitForService();
    }
    run.finish();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("OSDs: are put out and in while there is work, and fail meanwhile") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, 1 + seed / 2 % 2));
    SimCluster& c = run.cluster;
    SimWorld& world = c.world;
    run.begin(100);
    const size_t none = c.osds();
    size_t out = none;
    while (run.go(upTo(world, 1500ms))) {
      if (out == none) {
        out = world.random().below(c.osds());
        c.putIn(c.osd(out).id(), false);
      } else {
        c.putIn(c.osd(std::exchange(out, none)).id(), true);
      }
      if (world.chance(0.5))
        world.chance(0.5) ? longAbsence(run, mayBeAway(c.options())) : disturb(run, 2s);
    }
    run.finish();
    world.run(5s);
    c.waitForService();
    run.check(Equality::kBelowSize);
  });
}

}  // namespace cairn::sim::test
