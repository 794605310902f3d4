#include "osd/service/disk_queue.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>

#include "common/sim/sim_world.h"

namespace cairn::osd {
namespace {

// Primaries that share a disk, which needs 10 ms for each request.
struct QueueRig {
  explicit QueueRig(size_t count) {
    while (primaries.size() < count)
      primaries.emplace_back(env).deviceClass = schema::DeviceClass::HDD;
  }
  Task<void> request(DiskQueue& queue, uint64_t session) {
    if (queue.active() && !co_await queue.wait(SessionId(session), env.reactor.now() + 6s))
      co_return;
    const DiskQueue::Job job(queue, kBlockSize);
    const TimePoint start = world.now();
    const auto head = co_await disk.lock();
    CHECK(co_await node.delay(10ms));
    slowestJob = std::max(slowestJob, world.now() - start);
    ++served[session];
  }
  Task<void> flood(DiskQueue& queue) {
    while (!stopped) co_await request(queue, 1);
  }
  ~QueueRig() {
    stopped = true;
    world.run(20s);
    for (const DiskQueue& queue : primaries) CHECK_FALSE(queue.active());
  }

  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode("a");
  Env env = node.env();
  std::deque<DiskQueue> primaries;
  AsyncMutex disk{env.reactor};
  std::map<uint64_t, int> served;  // by session
  Duration slowestJob{};
  bool stopped = false;
};

TEST_CASE("disk queue: a session does not wait behind the flood of another") {
  QueueRig rig(1);
  for (int i = 0; i < 2000; ++i) rig.node.spawn(rig.flood(rig.primaries[0]));
  rig.world.run(20s);
  rig.node.spawn(rig.request(rig.primaries[0], 2));
  rig.world.run(600ms);
  CHECK(rig.served[2] == 1);
  CHECK(rig.served[1] > 2000);  // so the disk was never idle
}

TEST_CASE("disk queue: many primaries reduce their shares of one disk") {
  QueueRig rig(20);
  for (DiskQueue& queue : rig.primaries)
    for (int i = 0; i < 100; ++i) rig.node.spawn(rig.flood(queue));
  rig.world.run(30s);
  rig.slowestJob = {};
  rig.world.run(30s);
  CHECK(rig.slowestJob < 3s);
  CHECK(rig.served[1] > 5900);
}

TEST_CASE("disk queue: a burst from many primaries does not time out, also after light use") {
  QueueRig rig(20);
  for (int burst = 0; burst < 2; ++burst) {
    for (DiskQueue& queue : rig.primaries)
      for (int i = 0; i < 100; ++i) rig.node.spawn(rig.request(queue, 1));
    rig.world.run(30s);
    CHECK(rig.slowestJob < 4s);
    for (size_t i = 0; i < 500 * rig.primaries.size(); ++i) {
      rig.node.spawn(rig.request(rig.primaries[i % rig.primaries.size()], 1));
      rig.world.run(10ms);
    }
  }
}

TEST_CASE("disk queue: a single primary soon gets the whole limit") {
  QueueRig rig(1);
  for (int i = 0; i < 100; ++i) rig.node.spawn(rig.flood(rig.primaries[0]));
  rig.world.run(5s);
  CHECK(rig.slowestJob >= 48 * 10ms);
}

}  // namespace
}  // namespace cairn::osd
