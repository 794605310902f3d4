// Scenarios in which the disk of one OSD is faulty. Applications see no wrong byte and no error:
// damaged data is replaced by other copies, or rebuilt from other shards.
#include <doctest/doctest.h>

#include "test/sim/failures.h"
#include "test/sim/redundancy.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {

TEST_CASE("disks: one of them lies, and nobody sees a wrong byte") {
  uint64_t mended = 0;
  forSeeds(40, [&](uint64_t seed) {
    // Few runs leave damage for the scrub, so go on until one has.
    if (seed > 6 && mended != 0 && !numberOf("CAIRN_SEEDS")) return;
    Run run(seed, copiesOrShards(seed, seed / 2 % 2));
    SimCluster& c = run.cluster;
    SimWorld& world = c.world;
    const size_t liar = world.random().below(c.osds());
    c.diskOf(liar) = lies(c, liar);
    run.begin(150);
    while (run.go(upTo(world, 1s))) {
      // If the pool tolerates a second failure, take an OSD away too, one at a time.
      if (c.options().striped && mayBeAway(c.options()) == 1) continue;
      if (world.chance(0.3)) longAbsence(run, 1);
      c.waitForService();
    }
    run.finish();
    DiskFaults& disk = c.diskOf(liar);
    disk.flipOnWrite = disk.lostWrite = disk.misdirected = disk.unreadable = 0;
    mended += c.scrub();
    CHECK(c.scrub() == 0);
    run.check(Equality::kBelowSize);
  });
  if (!numberOf("CAIRN_SEED")) CHECK(mended > 0);
}

TEST_CASE("disks: one of them takes nothing any more, and its OSD makes way for others") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, 1));
    SimCluster& c = run.cluster;
    run.begin(120);
    run.go(upTo(c.world, 2s));
    const size_t failing = c.world.random().below(c.osds());
    const OsdId gone = c.osd(failing).id();
    c.diskOf(failing) = {.readError = c.world.chance(0.5) ? 1.0 : 0.0, .writeError = 1};
    const bool ended = c.world.runUntil([&] { return c.osd(failing).failed().isSet(); }, 60s);
    REQUIRE_MESSAGE(ended, "its OSD goes on");
    run.judge();
    c.diskOf(failing) = {};
    c.loseOsd(failing);
    run.go(2s);
    c.putIn(gone, false);
    REQUIRE_MESSAGE(c.world.runUntil([&] { return c.whole(); }, 120s), "nobody takes its place");
    c.removeOsd(gone);
    c.startOsd(failing);  // a new disk
    c.waitForService();
    run.finish();
    run.check(Equality::kBelowSize);
  });
}

}  // namespace cairn::sim::test
