// Scenarios with wrong clocks. Wall clocks may jump: only file timestamps depend on them. The
// clocks that time leases may run at different rates, within the margins of the leases.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/sim/batch_run.h"
#include "test/sim/failures.h"
#include "test/sim/redundancy.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

// Sets the wall clocks of random processes forward or back, by minutes or by up to two days.
void jump(SimWorld& world) {
  for (const auto& node : world.nodes()) {
    if (!node->alive() || world.chance(0.3)) continue;
    const Duration most = world.chance(0.5) ? Duration(48h) : Duration(10min);
    const Duration by = upTo(world, most);
    node->reactor().simClock().setWallOffset(world.chance(0.5) ? by : -by);
  }
}

// True if an OSD that the MDS has marked down still holds its lease.
bool anyServesThatIsDown(SimCluster& c) {
  const auto& osds = c.metadata().map().osds;
  for (size_t i = 0; i < c.osds(); ++i) {
    if (!c.running(i)) continue;
    const auto entry = osds.find(c.osd(i).id());
    if (entry != osds.end() && !entry->second.up && c.osd(i).map().leased()) return true;
  }
  return false;
}

}  // namespace

TEST_CASE("clocks: they jump by minutes and days, and nobody cares") {
  forSeeds(2, [](uint64_t seed) {
    Run run(seed, copiesOrShards(seed, seed / 2 % 2));
    SimCluster& c = run.cluster;
    SimWorld& world = c.world;
    run.begin(100);
    while (run.go(upTo(world, 1s))) {
      jump(world);
      if (world.chance(0.3)) world.chance(0.5) ? killDaemon(run) : disturb(run, 2s);
    }
    run.finish();
    world.run(5s);
    c.waitForService();
    // Clock jumps must not delay scrubs either.
    for (int round = 0; round < 3; ++round) {
      c.rot(world.random().below(c.osds()));
      jump(world);
      CHECK(c.scrub() > 0);
    }
    // The trash expires by the wall clock, and the check expects it empty. An entry may have been
    // made while the clock of the MDS was ahead.
    for (const auto& node : world.nodes())
      if (node->alive()) node->reactor().simClock().setWallOffset(48h);
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("clocks: a write from a machine that is days behind does not make its file look old") {
  BatchRun run(1, {.osds = 2, .replicas = 2, .clients = 3});
  run.must({{PathStep::kWrite, "f", "old"}, {PathStep::kSync}});
  const auto stat = [&] { return run.value(1, statPath(run.cluster.fs(1), run.top, "f")); };
  const int64_t firstNs = stat().mtimeNs;
  run.cluster.clientNode(0).reactor().simClock().setWallOffset(-48h);
  run.cluster.world.run(5s);
  client::Filesystem& fs = run.cluster.fs(0);
  const auto file = run.value(0, fs.open(stat().ino, O_WRONLY)).handle;
  Buffer byte = run.cluster.clientEnv(0).buffers.get(1);
  byte.bytes()[0] = 'n';
  REQUIRE(run.result(0, fs.write(file, 0, std::move(byte), {})));
  REQUIRE(run.result(0, fs.fsync(file)));
  run.cluster.world.await(run.cluster.clientNode(0), fs.release(file));
  CHECK(stat().mtimeNs > firstNs);
}

// The MDS waits for 1.25 times the lease, and an OSD uses 0.95 of it. Clock rates of 1.1 and 0.9
// are just within that margin.
TEST_CASE("clocks: they run at different rates, and no two OSDs ever serve the same") {
  forSeeds(4, [](uint64_t seed) {
    ClusterOptions options = fewOsds(seed);
    options.driftPpm = 100'000;
    SharedRun run(seed, options);
    SimCluster& c = run.cluster;
    SimWorld& world = c.world;
    run.begin(100);
    bool twice = false;
    auto go = [&](Duration d) {
      world.runUntil(
          [&] {
            twice |= anyServesThatIsDown(c);
            return twice || run.over();
          },
          d);
      return !twice && !run.over();
    };
    while (go(upTo(world, 1s))) {
      // Cut one OSD off from the MDS, in one direction or both, or pause it.
      const std::string osd = SimCluster::osdHost(world.random().below(c.osds()));
      switch (world.random().below(4)) {
        case 0:
          world.network().cut(osd, SimCluster::mdsHost());
          break;
        case 1:
          world.network().cutOneWay(osd, SimCluster::mdsHost());
          break;
        case 2:
          world.network().cutOneWay(SimCluster::mdsHost(), osd);
          break;
        default:
          disturb(run, 3s);
      }
      go(1s + upTo(world, 4s));
      world.network().healAll();
    }
    CHECK_FALSE(twice);
    run.finish();
    world.run(5s);
    c.waitForService();
    run.check(Equality::kBelowSize);
  });
}

}  // namespace cairn::sim::test
