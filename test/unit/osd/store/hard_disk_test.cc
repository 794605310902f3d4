// A store on a slow device, with its log and a read cache on an SSD.
#include "test/unit/osd/store/store_harness.h"

namespace cairn::osd::test {
namespace {

struct HardDiskHost : StoreHost {
  static constexpr uint64_t kDataOffset = 5 * kMiB;

  HardDiskHost() : StoreHost(1) {
    useDevice();
    options.ssdCacheBytes = kMiB;
    via = Via::kCache;
  }
  // Leaves 64 blocks of chunk 1 in the cache.
  void warm(uint64_t tag = 10) {
    createAndOpen();
    REQUIRE(write(1, 0, tag, 64, 1) == Errc::kOk);
    CHECK(tags(1, 0, 64) == range(tag, 64));
    world.run(1s);
  }

  sim::SimDiskStore& disk = world.machine(kHost).disk;
};

TEST_CASE("hard disk: damage in the cache is neither served nor blamed on the disk") {
  for (const Compression method : {Compression::kNone, Compression::kLz4}) {
    HardDiskHost host;
    host.packing.method = method;
    host.warm(kCompressible);
    const auto expected = range(kCompressible, 64);
    host.disk.find("/osd/cache")->flipBit(100, 1);
    CHECK(host.tags(1, 0, 64) == expected);
    CHECK(host.tags(1, 0, 64) == expected);
    host.world.run(1s);

    host.disk.faults = {.readError = 1, .file = kDevice};  // the cache is whole again
    CHECK(host.tags(1, 0, 64) == expected);
    host.disk.faults = {.readError = 1, .writeError = 1, .file = "/osd/cache"};
    CHECK(host.tags(1, 0, 64) == expected);
    CHECK(host.store->damage().badBlocks == 0);
  }
}

TEST_CASE("hard disk: the cache hides no damage from a scrub") {
  HardDiskHost host;
  host.warm();
  host.disk.find(kDevice)->flipBit(HardDiskHost::kDataOffset, 1);
  CHECK(host.tags(1, 0, 64) == range(10, 64));
  host.via = Via::kDisk;
  CHECK_FALSE(host.read(1, 0, 64));
  CHECK(host.store->damage().badBlocks == 1);
}

TEST_CASE("hard disk: a bad sector does not fail the reads of its neighbours") {
  HardDiskHost host;
  host.warm();
  host.options.ssdCacheBytes *= 2;  // empties the cache
  host.reopen();
  host.disk.faults.bad.push_back({kDevice, HardDiskHost::kDataOffset, kBlockSize});
  CHECK(host.tags(1, 1, 3) == range(11, 3));
  CHECK_FALSE(host.read(1, 0, 1));
}

TEST_CASE("hard disk: the store opens without room for its log and its cache") {
  HardDiskHost host;
  host.warm();
  host.options.logInDirectory = true;
  host.options.ssdCacheBytes *= 2;
  host.disk.faults.capacityBytes = 0;
  host.reopen();
  CHECK_FALSE(host.disk.find("/osd/cache"));
  CHECK_FALSE(host.disk.find("/osd/log"));
  CHECK(host.tags(1, 0, 64) == range(10, 64));
}

TEST_CASE("hard disk: a directory that is older than its device is refused") {
  HardDiskHost older, newer;  // the same seed, so the same store
  for (HardDiskHost* host : {&older, &newer}) {
    host->options.logInDirectory = true;
    host->warm();
    if (host == &newer) REQUIRE(host->write(1, 0, 100, 64, 2) == Errc::kOk);
    host->stop();
  }
  std::vector<uint8_t> bytes(8 * kMiB);
  newer.disk.find(kDevice)->read(0, bytes);
  older.disk.find(kDevice)->write(0, bytes, true);
  older.restart();
  CHECK(older.open() == Errc::kCorrupt);
  CHECK(older.error.message.contains("is older than the data"));
}

// Overwrites every second block, so that no two writes merge.
Task<void> scatter(Env& env, Store& store, ChunkId chunk, uint64_t& version, Duration& slowest) {
  const Buffer data = tagged(env.buffers, 1, 1);
  for (uint32_t block = 0; block < 2048; block += 2) {
    const TimePoint start = env.reactor.now();
    CHECK(co_await store.write(chunk, block * kBlockSize, data, crcsOf(data), stampOf(++version)));
    slowest = std::max(slowest, env.reactor.now() - start);
  }
}

TEST_CASE("hard disk: small writes slow down to the disk's pace, and do not stall") {
  StoreHost host(1);
  host.options.sizeBytes = 256 * kMiB;
  host.options.walBytes = 64 * kMiB;
  host.options.logInDirectory = true;
  host.useDevice();
  host.createAndOpen();
  // A flush has 16 writes in flight, so this gives 160 a second.
  host.world.machine(kHost).disk.options = {.slowFile = kDevice, .slowWrite = 100ms};
  Env env = host.node->env();
  uint64_t version = 0;
  Duration slowest{};
  for (uint64_t chunk = 1; chunk <= 20; ++chunk)
    REQUIRE(host.allocate(chunk, 0, 2048, ++version) == Errc::kOk);
  for (uint64_t chunk = 1; chunk <= 20; ++chunk)
    host.node->spawn(scatter(env, *host.store, ChunkId(chunk), version, slowest));
  host.world.run(10min);
  CHECK(version == 20 * 1025);
  CHECK(slowest < 1s);
}

TEST_CASE("hard disk: a power loss during a move of the log loses no write") {
  for (const bool outwards : {true, false}) {
    HardDiskHost host;
    host.disk.options.syncLatency = 2ms;  // so each durable step is interrupted
    host.options.logInDirectory = !outwards;
    host.createAndOpen();
    uint32_t written = 0;
    for (bool opened = false; !opened;) {
      REQUIRE(host.write(1, written, 10 + written, 1, written + 1) == Errc::kOk);
      ++written;
      host.crash(sim::Crash::kPower);
      host.options.logInDirectory = outwards;
      host.node->spawn(openAndClose(host.node->env(), host.options, opened));
      host.world.run(written * 700us);
      host.crash(sim::Crash::kPower);
      host.options.logInDirectory = !outwards;
      host.mustOpen();
      CHECK(host.tags(1, 0, written) == range(10, written));
      CHECK((host.disk.find("/osd/log") == nullptr) == outwards);
    }
    CHECK(written > 10);
  }
}

TEST_CASE("hard disk: the removal of many small chunks waits for few log writes") {
  HardDiskHost host;
  host.createAndOpen();
  const auto chunks = range(1, 200);
  for (uint64_t chunk : chunks) REQUIRE(host.write(chunk, 0, chunk, 1, chunk) == Errc::kOk);
  const uint64_t before = host.store->logged();
  REQUIRE(host.remove(chunks, 1001) == Errc::kOk);
  CHECK(host.store->logged() - before == 2);
  host.crash(sim::Crash::kPower);
  host.mustOpen();
  CHECK(host.store->space().chunks == 0);
  for (uint64_t chunk : chunks)
    CHECK(host.store->lastChange(ChunkId(chunk)).value().value().version.value == 1000 + chunk);
}

}  // namespace
}  // namespace cairn::osd::test
