#include <fcntl.h>

#include <doctest/doctest.h>

#include "client/disk_cache/disk_cache.h"
#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

// Each number stands for one piece of `size` bytes.
struct NumberedPieces {
  NumberedPieces(uint64_t cacheBytes, size_t pieceBytes)
      : capacity(cacheBytes), data(pattern(pieceBytes, 1)) {
    reopen();
  }
  ~NumberedPieces() { c.run(cache->close()); }

  void reopen() {
    if (cache) c.run(cache->close());
    REQUIRE(c.run(cache.emplace(c.env).open("/cache", capacity)));
  }
  const std::string& dataOf(uint64_t n) { return data.replace(0, 8, pattern(8, n)); }
  void add(uint64_t n) { cache->add({n, n}, c.bytes(dataOf(n))); }
  // Reads the pieces below `count`, adds the missing ones, and returns the number of hits.
  uint64_t pass(uint64_t count) {
    uint64_t hits = 0;
    for (uint64_t n = 0; n < count; ++n) {
      if (const auto hit = c.run(cache->read({n, n}, 0, data.size()))) {
        REQUIRE((join({*hit}) == dataOf(n)));
        ++hits;
      } else {
        add(n);
        c.world.run(1ms);
      }
    }
    return hits;
  }

  FakeCluster c{1, {}, false};
  uint64_t capacity;
  std::string data;
  std::optional<DiskCache> cache;
  sim::SimDiskStore& disk = c.clientNode().machine().disk;
};

}  // namespace

TEST_CASE("disk cache: a new mount reads any part of a file without the OSDs") {
  FakeCluster c(1, {.mds = {}, .diskCache = "/cache", .diskCacheBytes = 16 * kMiB});
  const std::string data = pattern(kMiB - 5000, 1);
  REQUIRE(c.write(c.create("f"), 0, data));
  c.remount();
  CHECK((c.read(c.open("f", O_RDONLY), 0, kMiB) == data));
  c.remount();
  c.storage.reads = 0;
  for (const uint64_t at : {1'040'000, 32'000, 500'001})
    CHECK((c.read(c.open("f", O_RDONLY), at, 9000) == data.substr(at, 9000)));
  CHECK(c.storage.reads == 0);

  // The write is stored but not committed, so the file still has its old version.
  REQUIRE(c.write(c.open("f", O_RDWR | O_DIRECT), 32'000, "new"));
  CHECK(c.read(c.open("f", O_RDONLY), 32'000, 3) == "new");
  c.remount();
  CHECK(c.read(c.open("f", O_RDONLY), 32'000, 3) == "new");
}

TEST_CASE("disk cache: a change is seen even if its commit has timed out") {
  FakeCluster c(
      1, {.mds = {}, .requestTimeout = 1s, .diskCache = "/cache", .diskCacheBytes = 16 * kMiB});
  REQUIRE(c.write(c.create("f"), 0, "old"));
  c.remount();
  CHECK(c.read(c.open("f", O_RDONLY), 0, 3) == "old");
  {
    const auto writer = c.open("f");
    c.mds.fault = [&](auto) { return c.stored("f") == "new" ? Fault::kRefuse : Fault::kNone; };
    REQUIRE(c.write(writer, 0, "new"));
    CHECK_FALSE(c.run(c.fs->fsync(writer)));
    c.mds.fault = {};
  }
  c.remount();
  CHECK(c.read(c.open("f", O_RDONLY), 0, 3) == "new");
}

TEST_CASE("disk cache: a segment full of the smallest pieces survives a restart") {
  NumberedPieces p(32 * kMiB, kBlockSize);
  CHECK(p.pass(4100) == 0);
  p.reopen();
  CHECK(p.pass(4200) == 4100);
  p.reopen();
  CHECK(p.pass(4200) == 4200);
  p.capacity = 48 * kMiB;
  p.reopen();
  CHECK(p.cache->stats().usedBytes == 0);
}

TEST_CASE("disk cache: a loop over more data than fits still has hits") {
  NumberedPieces p(64 * kMiB, kMiB);
  CHECK(p.pass(66) == 0);
  CHECK(p.pass(66) + p.pass(66) > 30);
  const DiskCacheStats stats = p.cache->stats();
  CHECK(stats.usedBytes + stats.evictedBytes == stats.missBytes);
  CHECK(stats.errors == 0);
  p.reopen();
  CHECK(p.cache->stats().usedBytes == stats.usedBytes);
}

TEST_CASE("disk cache: a slow disk holds a bounded amount of memory") {
  NumberedPieces p(128 * kMiB, kMiB);
  for (uint64_t n = 0; n < 70; ++n) p.add(n);
  CHECK(p.cache->stats().skippedBytes == 6 * kMiB);
}

TEST_CASE("disk cache: a disk that hangs is bypassed until it answers") {
  NumberedPieces p(16 * kMiB, kBlockSize);
  p.pass(10);
  p.disk.options.readLatency = 60s;
  const TimePoint start = p.c.env.reactor.now();
  CHECK(p.pass(10) == 0);
  CHECK(p.c.env.reactor.now() - start < 6s);
  CHECK(p.cache->idle().error().code == Errc::kBusy);
  p.disk.options = {};
  p.c.world.run(60s);
  CHECK(p.cache->idle());
  CHECK(p.pass(10) == 9);
}

TEST_CASE("disk cache: a faulty disk causes misses, but no wrong bytes") {
  NumberedPieces p(16 * kMiB, 40 * kKiB);
  p.disk.faults = {.readError = 0.05,
                   .writeError = 0.05,
                   .flipOnRead = 0.05,
                   .flipOnWrite = 0.05,
                   .lostWrite = 0.05,
                   .misdirected = 0.05};
  uint64_t hits = 0, errors = 0;
  for (int round = 0; round < 30; ++round) {
    hits += p.pass(50);
    errors += p.cache->stats().errors;
    if (round % 4 == 3) p.disk.losePower();
    p.reopen();
  }
  CHECK(hits > 100);
  CHECK(errors > 50);
  p.disk.faults = {};
  p.pass(50);
  p.pass(50);
  CHECK(p.pass(50) == 50);
}
