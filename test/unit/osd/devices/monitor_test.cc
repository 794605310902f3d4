#include "osd/devices/monitor.h"

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"

namespace cairn::osd::monitor_test {

TEST_CASE("device monitor: the figures cover the last minute, and a queue is no slowness") {
  sim::SimWorld world(1);
  auto& node = world.addNode("osd");
  DiskTotals totals;
  DeviceMonitor monitor(node.reactor(), totals);
  node.spawn(monitor.run([](WallNs) { return std::vector<DiskDevice>(); }));
  totals = {.reads = {1, kBlockSize, 1s}, .busy = 1s};
  CHECK(monitor.report().serviceUs == 0);
  totals = {.reads = {100, 100 * kMiB, 32s}, .busy = 1s};
  world.run(50s);
  CHECK(monitor.report().readUs == 320'000);
  CHECK(monitor.report().serviceUs == 5'000);
  world.run(15s);
  CHECK(monitor.report().readUs == 0);
  monitor.stop();
  world.run(1s);
}

}  // namespace cairn::osd::monitor_test
