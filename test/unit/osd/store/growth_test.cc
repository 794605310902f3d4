#include "test/unit/osd/store/store_harness.h"

namespace cairn::osd::test {
namespace {

enum class Medium : uint8_t { kFile, kRawDevice, kBucket };

// A store with 3 MiB for data, of which chunk 1 takes 2 MiB.
struct GrowingHost : StoreHost {
  explicit GrowingHost(Medium medium, const char* keys = "") : StoreHost(1) {
    options.sizeBytes = 8 * kMiB;
    options.grow = options.sizeIsChosen = true;
    options.reserveAgain = [this](const std::string& path, uint64_t bytes, uint64_t) {
      if (hostIsFull) return Result<void>(fail(Errc::kNoSpace));
      disk.find(path)->extendTo(bytes);
      return Result<void>();
    };
    if (medium == Medium::kRawDevice) useDevice();
    if (medium == Medium::kBucket) useBucket(1s);
    diskKeys = keys;
    restart();
    createAndOpen();
    REQUIRE(write(1, 0, 1000, 512, 1) == Errc::kOk);
  }
  void offerMore(uint64_t bytes) {
    options.sizeBytes += bytes;
    if (options.device) disk.find(kDevice)->extendTo(options.sizeBytes);
  }
  uint64_t capacity() { return store->space().totalBytes; }

  sim::SimDiskStore& disk = world.machine(kHost).disk;
  bool hostIsFull = false;
};

TEST_CASE("growth: a full store takes more data, and keeps it with the old settings") {
  for (const Medium medium : {Medium::kFile, Medium::kRawDevice, Medium::kBucket}) {
    GrowingHost host(medium, "a");
    REQUIRE(host.write(2, 0, 2000, 512, 2) == Errc::kNoSpace);
    host.offerMore(3 * kMiB);
    host.reopen();
    CHECK(host.capacity() == 6 * kMiB);
    REQUIRE(host.write(2, 0, 2000, 512, 3) == Errc::kOk);
    host.crash(sim::Crash::kPower);
    host.options.sizeBytes = 8 * kMiB;
    host.mustOpen();
    CHECK(host.capacity() == 6 * kMiB);
    CHECK(host.tags(1, 0, 512) == range(1000, 512));
    CHECK(host.tags(2, 0, 512) == range(2000, 512));
    host.stop();
    host.restart();
    CHECK(host.check().clean());
  }
}

TEST_CASE("growth: the store opens with its old size if it may not grow") {
  GrowingHost host(Medium::kFile);
  host.offerMore(3 * kMiB);
  SUBCASE("without the setting") {
    host.options.grow = false;
  }
  SUBCASE("with the default size") {
    host.options.sizeIsChosen = false;
  }
  SUBCASE("on a full file system") {
    host.hostIsFull = true;
  }
  host.reopen();
  CHECK(host.capacity() == 3 * kMiB);
  CHECK(host.blockFile()->size() == 4 * kMiB);
}

TEST_CASE("growth: a power loss leaves the old size or the new one, in both superblocks") {
  for (const bool damaged : {false, true}) {
    GrowingHost host(Medium::kFile);
    host.disk.options.syncLatency = 2ms;  // so each durable step is interrupted
    int rounds = 0, disagreements = 0;
    const auto copiesAgree = [&] {
      sim::BlockBytes first, second;
      host.blockFile()->read(0, first);
      host.blockFile()->read(kBlockSize, second);
      return first == second;
    };
    for (bool opened = false; !opened;) {
      const uint64_t before = host.capacity();
      host.crash(sim::Crash::kPower);
      if (damaged) host.blockFile()->flipBit(kBlockSize + 200, 0);  // this copy is written first
      host.offerMore(kMiB);
      host.options.grow = true;
      host.node->spawn(openAndClose(host.node->env(), host.options, opened));
      host.world.run(++rounds * 700us);
      host.crash(sim::Crash::kPower);
      disagreements += copiesAgree() ? 0 : 1;
      host.options.grow = false;
      host.mustOpen();
      CHECK((host.capacity() == before || host.capacity() == host.options.sizeBytes - 5 * kMiB));
      CHECK(copiesAgree());
      CHECK(host.tags(1, 500, 12) == range(1500, 12));
    }
    CHECK(disagreements > 0);
  }
}

}  // namespace
}  // namespace cairn::osd::test
