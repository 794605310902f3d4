// Distinguishes a failing disk from one that is merely busy.
#include "common/disk/watched_disk.h"

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"

using namespace cairn;

namespace {

struct Rig {
  Rig() : node(world.addNode("a")), env(node.env()), disk(env.disk, env.reactor.clock()) {
    OpenOptions options;
    options.createBytes = 1 * kGiB;
    auto opened = world.await(node, disk.open("/file", options));
    REQUIRE(opened);
    REQUIRE(*opened);
    file = std::move(**opened);
  }

  static Task<void> writer(Rig& rig, uint64_t first, size_t bytes, bool durable, int times) {
    for (int i = 0; i < times; ++i) {
      std::vector<Buffer> parts;
      parts.push_back(rig.env.buffers.zeroed(bytes));
      CHECK(co_await rig.file->write(std::move(parts), (first + i % 2) * kMiB, durable));
    }
    --rig.running;
  }
  // Runs `depth` sequential writers at once. Returns the peak of the disk's lost().
  Duration work(int depth, size_t bytes, bool durable, int times, Duration limit = 10min) {
    for (int i = 0; i < depth; ++i, ++running)
      node.spawn(writer(*this, static_cast<uint64_t>(i) * 2, bytes, durable, times));
    Duration most{};
    const TimePoint until = world.now() + limit;
    while (running != 0 && world.now() < until) {
      world.run(100ms);
      most = std::max(most, disk.lost());
    }
    return most;
  }

  sim::SimWorld world{1};
  sim::SimNode& node;
  Env env;
  WatchedDisk disk;
  std::unique_ptr<File> file;
  int running = 0;
};

}  // namespace

TEST_CASE("a burst of large writes on a slow hard disk is no sign of a bad one") {
  Rig rig;
  auto& options = rig.node.machine().disk.options;
  options.writeLatency = 12ms;
  options.bytesPerSec = 80'000'000;
  CHECK(rig.work(250, kMiB, false, 4) < 700ms);  // each waits for more than three seconds
}

TEST_CASE("many small durable writes at once are no sign of a bad disk") {
  Rig rig;
  rig.node.machine().disk.options.writeLatency = 40ms;
  CHECK(rig.work(1, kBlockSize, true, 200) == Duration::zero());
  CHECK(rig.work(64, kBlockSize, true, 50) == Duration::zero());
}

TEST_CASE("a disk that takes seconds for each operation loses its time, whatever is asked of it") {
  for (const int depth : {1, 4, 16}) {
    CAPTURE(depth);
    Rig rig;
    rig.node.machine().disk.options.writeLatency = 1500ms;
    CHECK(rig.work(depth, kBlockSize, false, 8) > 2s);
    rig.world.run(100ms);
    // The lost time is neither forgotten at once nor kept forever.
    CHECK(rig.disk.lost() > 1s);
    for (int i = 0; i < 600; ++i) {
      rig.world.run(100ms);
      (void)rig.disk.lost();
    }
    CHECK(rig.disk.lost() == Duration::zero());
  }
}

TEST_CASE("time in which the process stood still is not the disk's") {
  Rig rig;
  rig.node.machine().disk.options.writeLatency = 5s;
  rig.running = 1;
  rig.node.spawn(Rig::writer(rig, 0, kBlockSize, false, 1));
  rig.world.run(4s);  // without calls of lost()
  CHECK(rig.disk.lost() < 500ms);
  rig.world.run(2s);
}

TEST_CASE("a sync that failed unseen, of a probe, is seen by the next one") {
  Rig rig;
  auto& faults = rig.node.machine().disk.faults;
  CHECK(rig.world.await(rig.node, rig.file->sync()).value());
  faults.syncError = 1;
  rig.world.await(rig.node, rig.disk.probe(rig.env.buffers.get(kBlockSize), 0));
  faults.syncError = 0;
  CHECK_FALSE(rig.world.await(rig.node, rig.file->sync()).value());
}

TEST_CASE("the totals of a disk count errors, and count overlapping operations once as busy") {
  Rig rig;
  rig.work(8, kBlockSize, true, 10);
  const DiskTotals& totals = rig.disk.totals();
  CHECK(totals.writes.count == 80);
  CHECK(totals.busy > 0s);
  CHECK(totals.busy < totals.writes.latency / 2);
  rig.node.machine().disk.faults.readError = 1;
  rig.world.await(rig.node, rig.disk.probe(rig.env.buffers.get(kBlockSize), 0));
  CHECK(totals.ioErrors == 1);
}

TEST_CASE("the work of a fast device does not hide that another device hangs") {
  Rig rig;
  const auto cache = rig.world.await(rig.node, rig.disk.open("/ssd/cache", {.createBytes = kMiB}));
  auto& options = rig.node.machine().disk.options;
  options.writeLatency = 10s;
  options.readLatency = 1ms;
  rig.work(1, kBlockSize, false, 1, 100ms);
  for (int i = 0; i < 3000; ++i)
    REQUIRE(rig.world.await(rig.node, cache->value()->read(rig.env.buffers.get(kBlockSize), 0)));
  CHECK(rig.disk.lost() > 2s);
  CHECK(rig.disk.totals().reads.count == 0);
  CHECK(rig.world.drain(rig.node));
}
