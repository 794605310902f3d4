// The cache alone, so that no checksum hides a stale block.
#include "osd/cache/read_cache.h"

#include <xxhash.h>

#include "common/disk/watched_disk.h"
#include "test/unit/osd/store/store_harness.h"

namespace cairn::osd::test {
namespace {

struct CacheRig {
  CacheRig(uint64_t memoryLines, uint64_t ssdLines, uint64_t diskBytes = kGiB)
      : cache(env, open(watched, kDevice, diskBytes), memoryLines * kLineBytes) {
    if (ssdLines != 0) cache.addSsd(open(env.disk, "/cache", (ssdLines + 1) * kLineBytes));
  }
  ~CacheRig() { CHECK(world.await(node, cache.close())); }

  std::unique_ptr<File> open(Disk& disk, const char* path, uint64_t bytes) {
    return world.await(node, disk.open(path, {.createBytes = bytes})).value().value();
  }
  Task<void> expect(uint64_t block, std::vector<uint64_t> tags) {
    const Buffer data = env.buffers.get(tags.size() * kBlockSize);
    CHECK(co_await reader->read(data, block * kBlockSize));
    for (size_t i = 0; i < tags.size(); ++i)
      CHECK(tagOf(data.bytes().subspan(i * kBlockSize, kBlockSize)) == tags[i]);
  }
  // Reads one block of each line, and returns the number of requests to the disk.
  uint64_t misses(Line first, uint64_t lines) {
    const uint64_t before = diskReads();
    for (Line line = first; line < first + lines; ++line) {
      node.spawn(expect(line * kLineBytes / kBlockSize, {0}));
      REQUIRE(world.drain(node));
    }
    return diskReads() - before;
  }
  // Writes and reads blocks that no other task uses.
  Task<void> churn(uint64_t block, size_t blocks) {
    std::vector<uint64_t> tags(blocks);
    for (int step = 0; step < 300; ++step) {
      const size_t first = env.random.next() % blocks;
      if (env.random.chance(1, 4)) {
        tags[first] = ++lastTag;
        std::vector<Buffer> parts(1, tagged(env.buffers, tags[first], 1));
        CHECK(co_await cache.write(std::move(parts), (block + first) * kBlockSize, false));
      } else {
        co_await expect(block + first, {tags.begin() + static_cast<ptrdiff_t>(first), tags.end()});
      }
    }
  }
  [[nodiscard]] uint64_t diskReads() const { return watched.totals().reads.count; }

  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode(kHost);
  Env env = node.env();
  WatchedDisk watched{env.disk, env.reactor.clock()};
  ReadCache cache;
  std::unique_ptr<File> reader = cache.reader();
  uint64_t lastTag = 0;
};

TEST_CASE("read cache: no block is stale while its neighbours are read and written") {
  constexpr uint64_t kTasks = 17, kEach = 5;  // so the disk ends within a line
  for (const auto& [memory, ssd] : {std::pair{8u, 0u}, {2u, 0u}, {0u, 8u}, {0u, 4u}, {1u, 3u}}) {
    CacheRig rig(memory, ssd, kTasks * kEach * kBlockSize);
    rig.node.machine().disk.options.jitter = 4ms;
    for (uint64_t i = 0; i < kTasks; ++i) rig.node.spawn(rig.churn(i * kEach, kEach));
    REQUIRE(rig.world.drain(rig.node));
  }
}

TEST_CASE("read cache: concurrent readers and neighbouring blocks share one request") {
  CacheRig rig(64, 0);
  for (int i = 0; i < 10; ++i) rig.node.spawn(rig.expect(3, std::vector<uint64_t>(100)));
  REQUIRE(rig.world.drain(rig.node));
  CHECK(rig.diskReads() == 1);
  CHECK(rig.misses(0, 7) == 0);
}

TEST_CASE("read cache: the SSD keeps its lines through a scan, and yields to a new working set") {
  CacheRig rig(0, 100);
  CHECK(rig.misses(0, 100) == 100);
  CHECK(rig.misses(1000, 1000) == 1000);
  CHECK(rig.misses(0, 100) < 3);
  for (int round = 0; round < 5; ++round) rig.misses(5000, 80);
  CHECK(rig.misses(5000, 80) == 0);
}

TEST_CASE("read cache: a loop over more data than the SSD holds keeps its hits") {
  for (const uint64_t lines : {150u, 300u}) {
    CacheRig rig(0, 100);
    for (int round = 0; round < 4; ++round) rig.misses(0, lines);
    CHECK(lines - rig.misses(0, lines) > 90);
  }
}

TEST_CASE("read cache: a large index is restored, and a slow SSD saves only its start") {
  constexpr uint64_t kPiece = 65'536, kSlots = 2 * kPiece;
  CacheRig rig(0, kSlots + 31, kSlots * kLineBytes);
  sim::SimDiskStore& disk = rig.node.machine().disk;
  const uint64_t hashOfZeros = XXH3_64bits(rig.env.buffers.zeroed(kLineBytes).data(), kLineBytes);
  SsdLines::Index index;
  for (; index.entries < kSlots; index.entries += kPiece) {  // as osd/FORMAT.md describes it
    Buffer piece = rig.env.buffers.get(kMiB);
    for (uint64_t i = 0; i < kPiece; ++i) {
      const uint64_t entry[] = {(index.entries + i) << 17 | i % 2 << 16 | kWholeLine, hashOfZeros};
      std::memcpy(piece.data() + i * sizeof entry, entry, sizeof entry);
    }
    index.digest = XXH3_64bits_withSeed(piece.data(), kMiB, index.digest);
    disk.find("/cache")->write(kSlots * kLineBytes + index.entries * 16, piece.bytes(), true);
  }
  SsdLines& ssd = *rig.cache.ssd();
  REQUIRE(rig.world.await(rig.node, ssd.restore(index)).value());
  CHECK(rig.world.await(rig.node, ssd.save()).value().digest == index.digest);
  CHECK(rig.misses(0, 2) + rig.misses(kSlots - 2, 2) == 0);
  disk.options = {.slowFile = "/cache", .slowWrite = 6s};
  CHECK(rig.world.await(rig.node, ssd.save()).value().entries == kPiece);
}

}  // namespace
}  // namespace cairn::osd::test
