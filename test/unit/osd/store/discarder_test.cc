// The setting osd.discard. store_model_test.cc has the crashes and races.
#include "common/metrics/metrics.h"
#include "test/unit/osd/store/store_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

struct DiscardingHost : StoreHost {
  DiscardingHost() : StoreHost(1) { options.discardPause = 1s; }
  uint64_t discardedBlocks() {
    return node->env().metrics.counter("osd_discarded_bytes", "") / kBlockSize;
  }
  // Lets the store sweep, and returns the number of blocks that it discards.
  uint64_t sweep() {
    const uint64_t before = discardedBlocks();
    world.run(3s);
    return discardedBlocks() - before;
  }
};

}  // namespace

TEST_CASE_FIXTURE(DiscardingHost, "discard: a start discards all free space once, if it is on") {
  options.sizeBytes = 200 * kMiB;
  options.discardPause.reset();
  diskKeys = "a";
  restart();
  createAndOpen();
  REQUIRE(write(1, 0, 1, 100, 1) == Errc::kOk);
  CHECK(sweep() == 0);
  options.discardPause = 1s;
  reopen();
  CHECK(sweep() == store->space().totalBytes / kBlockSize - 100);
  CHECK(sweep() == 0);
  CHECK(tags(1, 0, 100) == range(1, 100));
  checkClean(*this);
}

TEST_CASE_FIXTURE(DiscardingHost, "discard: small frees are merged, and shared blocks stay") {
  createAndOpen();
  sweep();
  REQUIRE(write(1, 0, 1, 600, 1) == Errc::kOk);
  REQUIRE(zero(1, 250, 10, 2) == Errc::kOk);
  CHECK(sweep() == 0);
  REQUIRE(zero(1, 260, 10, 3) == Errc::kOk);
  CHECK(sweep() == 20);
  REQUIRE(clone(1, 300, 2, 0, 300, 4) == Errc::kOk);
  REQUIRE(remove({1}, 5) == Errc::kOk);
  CHECK(sweep() == 300);
  CHECK(tags(2, 0, 300) == range(301, 300));
}

TEST_CASE_FIXTURE(DiscardingHost, "discard: a write waits if all free space is being discarded") {
  world.machine(kHost).disk.options.writeLatency = 500ms;
  createAndOpen();
  world.run(100ms);
  world.machine(kHost).disk.options.writeLatency = 1ms;
  REQUIRE(discardedBlocks() == 0);
  CHECK(store->space().usedBytes == 0);
  REQUIRE(write(1, 0, 1, 100, 1) == Errc::kOk);
  CHECK(discardedBlocks() != 0);
  CHECK(tags(1, 0, 100) == range(1, 100));
}

TEST_CASE_FIXTURE(DiscardingHost, "discard: an error ends the discards, but not the store") {
  world.machine(kHost).disk.faults.bad.push_back({"/osd/block", 30 * kMiB, kBlockSize});
  createAndOpen();
  CHECK(sweep() == 0);
  REQUIRE(write(1, 0, 1, 100, 1) == Errc::kOk);
  REQUIRE(zero(1, 0, 50, 2) == Errc::kOk);
  CHECK(sweep() == 0);
  CHECK(store->space().usedBytes == 50 * kBlockSize);
}
