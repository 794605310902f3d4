// The SSD cache across restarts. All blocks have the same CRC32C, so no checksum hides a stale one.
#include "test/unit/osd/store/store_harness.h"

namespace cairn::osd::test {
namespace {

struct WarmHost : StoreHost {
  static constexpr const char* kCache = "/osd/cache";
  static constexpr uint32_t kBlocks = 64;
  static constexpr uint64_t kIndexOffset = kMiB - 64 * kKiB;
  using Image = std::vector<uint8_t>;

  // All hosts have the same seed. So they are like copies of one store that have diverged.
  explicit WarmHost(uint64_t tag = 100, const char* keys = "") : StoreHost(1) {
    useDevice();
    options.ssdCacheBytes = kMiB;
    via = Via::kCache;
    diskKeys = keys;
    restart();
    createAndOpen();
    overwrite(tag);
    verify();
  }
  // Small writes, because they keep the places of the blocks.
  void overwrite(uint64_t tag) {
    expected.clear();
    for (uint32_t block = 0; block < kBlocks; ++block) {
      Buffer data = tagged(node->buffers(), tag + block, 1);
      const uint32_t crc = crc32c(data.bytes().first(kBlockSize - sizeof crc));
      std::memcpy(data.data() + kBlockSize - sizeof crc, &crc, sizeof crc);
      expected.insert(expected.end(), data.data(), data.data() + kBlockSize);
      auto written = store->write(ChunkId(1), block * kBlockSize, data, crcsOf(data), stampOf(tag));
      REQUIRE(world.await(*node, std::move(written)).value());
    }
    crash(sim::Crash::kPower);  // the start writes the data to the device, and saves no index
    mustOpen();
  }
  void verify() {
    const auto got = read(1, 0, kBlocks);
    REQUIRE(got);
    CHECK(std::memcmp(got->data.data(), expected.data(), expected.size()) == 0);
    world.run(10ms);
  }
  void verifyWithoutDevice() {
    disk.faults = {.readError = 1, .file = kDevice};
    verify();
    disk.faults = {};
  }
  // The next start must serve the right data, and the start after it must do so from the cache.
  void verifyNextStarts() {
    reopen();
    verify();
    verify();
    reopen();
    verifyWithoutDevice();
  }
  Image copyCache(uint64_t bytes = kMiB) {
    Image image(bytes);
    disk.find(kCache)->read(0, image);
    return image;
  }
  void replaceCache(const Image& image) {
    (void)disk.remove(kCache);
    disk.create(kCache, image.size()).value()->write(0, image, true);
  }

  sim::SimDiskStore& disk = world.machine(kHost).disk;
  Image expected;
};

TEST_CASE("kept cache: it survives a stop, power loss, a check, a new key and a move of the log") {
  WarmHost host(100, "a");
  host.stop();
  host.crash(sim::Crash::kPower);
  checkOffline(host);
  host.options.logInDirectory = true;
  for (const char* keys : {"ba", "b"}) {
    host.diskKeys = keys;
    host.reopen();
    host.verifyWithoutDevice();
  }
}

TEST_CASE_FIXTURE(WarmHost, "kept cache: a write before the stop invalidates only its block") {
  reopen();
  Buffer data = node->buffers().copyOf(Bytes(expected).first(kBlockSize));
  std::memcpy(&expected[kBlockSize], data.data(), kBlockSize);
  auto written = store->write(ChunkId(1), kBlockSize, data, crcsOf(data), stampOf(200));
  REQUIRE(world.await(*node, std::move(written)).value());
  reopen();
  disk.faults = {.readError = 1, .file = kDevice};
  CHECK(read(1, 2, kBlocks - 2));
  disk.faults = {};
  verify();
}

TEST_CASE_FIXTURE(WarmHost, "kept cache: no event between two starts makes it serve wrong data") {
  stop();
  const Image saved = copyCache();
  SUBCASE("writes and a crash") {
    reopen();
    overwrite(200);
  }
  SUBCASE("a release that does not know the file") {
    options.ssdCacheBytes = 0;
    reopen();
    overwrite(200);
    stop();
    replaceCache(saved);
    options.ssdCacheBytes = kMiB;
  }
  SUBCASE("an old copy of the file") {
    reopen();
    overwrite(200);
    verify();
    stop();
    replaceCache(saved);
  }
  SUBCASE("the file of a store with the same identity and progress") {
    WarmHost twin(200);
    twin.stop();
    replaceCache(twin.copyCache());
  }
  SUBCASE("the right index with other slots") {
    disk.find(kCache)->write(0, WarmHost(200).copyCache(kIndexOffset), true);
  }
  SUBCASE("an index that swaps two lines") {
    for (uint64_t entry : {0u, 16u}) disk.find(kCache)->flipBit(kIndexOffset + entry + 2, 1);
  }
  SUBCASE("an unreadable index") {
    disk.faults.bad.push_back({kCache, kIndexOffset, kBlockSize, true, false, true});
  }
  SUBCASE("a truncated file") {
    replaceCache(copyCache(kIndexOffset));
  }
  SUBCASE("another size") {
    options.ssdCacheBytes = kMiB / 2;
  }
  verifyNextStarts();
  CHECK(disk.find(kCache)->size() == options.ssdCacheBytes);
  CHECK(store->damage().badBlocks == 0);
}

TEST_CASE_FIXTURE(WarmHost, "kept cache: a failed save does no harm") {
  reopen();
  overwrite(200);
  verify();
  disk.faults = {.writeError = 1, .file = kCache};
  stop();
  disk.faults = {};
  verifyNextStarts();
}

Task<void> closeAndTell(Store& store, bool& closed) {
  co_await store.close();
  closed = true;
}

TEST_CASE_FIXTURE(WarmHost, "kept cache: a power loss during the stop does no harm") {
  disk.options.syncLatency = 1ms;
  uint32_t round = 0;
  for (bool whole = false; !whole;) {
    overwrite(100 + 100 * ++round);
    verify();
    bool closed = false;
    node->spawn(closeAndTell(*store, closed));
    world.run(round * 300us);
    whole = closed;
    world.crash(*node, sim::Crash::kPower);
    REQUIRE(world.drain(*node));
    store.reset();
    verifyNextStarts();
  }
  CHECK(round > 5);
}

TEST_CASE_FIXTURE(WarmHost, "kept cache: the metadata and the ballast get its space") {
  SUBCASE("metadata") {
    world.machine(kHost).kv.faults.capacityBytes = 100 * kMiB;
  }
  SUBCASE("ballast") {
    disk.faults.capacityBytes = 0;
    options.reserveAgain = [](const std::string&, uint64_t, uint64_t) -> Result<void> {
      return fail(Errc::kNoSpace, "full");
    };
  }
  reopen();
  CHECK_FALSE(disk.find(kCache));
  verify();
}

}  // namespace
}  // namespace cairn::osd::test
