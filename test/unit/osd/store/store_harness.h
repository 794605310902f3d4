// An OSD's store in a simulated process. Tests can open the store, crash the process, and open the
// store again.
#pragma once

#include <doctest/doctest.h>

#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "common/crc/crc32c.h"
#include "common/sim/sim_world.h"
#include "osd/store.h"
#include "test/unit/osd/bucket/fake_objects.h"

namespace cairn::osd::test {

inline constexpr Uuid kStoreCluster{0xc1, 0x05};
inline const char* const kDirectory = "/osd";
inline const char* const kDevice = "/dev/disk";
inline const char* const kHost = "host";

inline StoreOptions smallStore() {
  StoreOptions o;
  o.directory = kDirectory;
  o.sizeBytes = 64 * kMiB;
  o.walBytes = 4 * kMiB;
  o.cacheBytes = 256 * kKiB;
  o.reserveBytes = kMiB;
  return o;
}

// Mutations use kGroup by default.
inline constexpr GroupId kGroup{PoolId(1), PgIndex(0)};
inline constexpr GroupId kOther{PoolId(1), PgIndex(1)};

inline Stamp stampOf(uint64_t version, GroupId group = kGroup, uint64_t committed = 0) {
  return {group, ChunkVersion(version), ChunkVersion(committed)};
}

inline std::vector<uint32_t> crcsOf(const Buffer& data) {
  std::vector<uint32_t> crcs;
  for (size_t at = 0; at < data.size(); at += kBlockSize)
    crcs.push_back(crc32c(data.bytes().subspan(at, kBlockSize)));
  return crcs;
}

// If a block's tag has this bit, fillBlock() sets four fifths of the block to zero.
inline constexpr uint64_t kCompressible = uint64_t{1} << 60;

// Fills a block with a pattern derived from `tag`. Tag 0 gives zeros.
// Sanitizers do not instrument the loop, because it runs for millions of blocks. They still check
// the memcpy().
[[gnu::no_sanitize("address", "undefined")]] inline void fillBlock(uint64_t tag, MutBytes block) {
  uint64_t words[kBlockSize / sizeof(uint64_t)];
  const size_t filled = tag == 0 ? 0 : (tag & kCompressible) != 0 ? 840 : kBlockSize;
  uint64_t x = 0;
  for (uint64_t *word = words, *end = words + filled / sizeof x; word != end; ++word)
    *word = x = x * 0x9e3779b97f4a7c15u + tag;
  std::memcpy(block.data(), words, filled);
  std::memset(block.data() + filled, 0, kBlockSize - filled);
}

inline uint64_t tagOf(Bytes block) {
  uint64_t tag = 0;
  std::memcpy(&tag, block.data(), 8);
  uint8_t expected[kBlockSize];
  fillBlock(tag, expected);
  CHECK(std::memcmp(expected, block.data(), kBlockSize) == 0);
  return tag;
}

// Returns `blocks` blocks with the tags `tag`, `tag` + 1, and so on.
inline Buffer tagged(BufferPool& pool, uint64_t tag, size_t blocks) {
  Buffer data = pool.get(blocks * kBlockSize);
  for (size_t i = 0; i < blocks; ++i)
    fillBlock(tag + i, data.bytes().subspan(i * kBlockSize, kBlockSize));
  return data;
}

inline Task<void> openAndClose(Env env, StoreOptions options, bool& opened) {
  auto store = co_await Store::open(env, std::move(options));
  opened = store.has_value();
  if (store) co_await (*store)->close();
}

class StoreHost {
 public:
  explicit StoreHost(uint64_t seed, StoreOptions o = smallStore()) : world(seed), options(o) {
    restart();
  }
  ~StoreHost() {
    if (store && node->alive()) world.kill(*node);
    stop();
  }

  // Starts a new process, but does not open the store. Requires: the old process has ended.
  void restart() {
    node = &world.addNode(kHost, {.diskKeys = diskKeys});
    env_ = std::make_unique<Env>(node->env());
    bucket.serve(*node);
  }
  // Call before create(). Puts the data into `bucket`. The *spool*, the local file for blocks that
  // are not uploaded yet, has room for two segments (osd/bucket/README.md).
  void useBucket(Duration delay) { options.bucket = {&bucket, 8 * kMiB, delay}; }
  // Call before create(). Puts the data on the device kDevice.
  void useDevice() {
    options.device = kDevice;
    REQUIRE(world.machine(kHost).disk.create(kDevice, options.sizeBytes));
  }
  Errc create() {
    Env& env = *env_;
    auto made = world.await(*node, Store::create(env, options, kStoreCluster));
    REQUIRE(made);
    if (!*made) error = made->error();
    return *made ? Errc::kOk : made->error().code;
  }
  Errc open() {
    Env& env = *env_;
    auto opened = world.await(*node, Store::open(env, options));
    REQUIRE(opened);
    if (!*opened) {
      error = opened->error();
      return opened->error().code;
    }
    store = std::move(**opened);
    if (accepted) store->accepted();
    return Errc::kOk;
  }
  void mustOpen() {
    Errc code = open();
    REQUIRE_MESSAGE(code == Errc::kOk, error.text());
  }
  void createAndOpen() {
    REQUIRE(create() == Errc::kOk);
    mustOpen();
  }
  // Ends the store's tasks and frees the store. If the process is alive, this is a clean shutdown.
  void stop() {
    if (store) CHECK(world.await(*node, store->close()));
    CHECK(world.drain(*node));
    store.reset();
  }
  void crash(sim::Crash how) {
    world.crash(*node, how);
    stop();
    restart();
  }
  void reopen() {
    stop();
    restart();
    mustOpen();
  }
  CheckResult check(std::vector<std::string>* lines = nullptr) {
    Env& env = *env_;
    auto result = world.await(*node, checkStore(env, options, [lines](const std::string& line) {
      if (lines) lines->push_back(line);
    }));
    REQUIRE(result);
    REQUIRE_MESSAGE(*result, result->error().text());
    return **result;
  }

  // ---- Synchronous operations ----
  Errc write(uint64_t chunk, uint32_t block, uint64_t tag, size_t blocks, uint64_t version,
             Store::Charge charge = Store::Charge::kByBlock) {
    Buffer data = tagged(node->buffers(), tag, blocks);
    auto crcs = crcsOf(data);
    return code(world.await(*node, store->write(ChunkId(chunk), block * kBlockSize, data, crcs,
                                                stampOf(version), charge, packing)));
  }
  Errc zero(uint64_t chunk, uint32_t block, uint32_t blocks, uint64_t version) {
    return code(world.await(*node, store->zero(ChunkId(chunk), block * kBlockSize,
                                               blocks * kBlockSize, stampOf(version))));
  }
  Errc allocate(uint64_t chunk, uint32_t block, uint32_t blocks, uint64_t version) {
    return code(world.await(*node, store->allocate(ChunkId(chunk), block * kBlockSize,
                                                   blocks * kBlockSize, stampOf(version))));
  }
  Errc clone(uint64_t source, uint32_t from, uint64_t target, uint32_t to, uint32_t blocks,
             uint64_t version) {
    return code(
        world.await(*node, store->clone(ChunkId(source), from * kBlockSize, ChunkId(target),
                                        to * kBlockSize, blocks * kBlockSize, stampOf(version))));
  }
  Errc remove(std::vector<uint64_t> chunks, uint64_t version = 1) {
    std::vector<ChunkId> ids;
    for (uint64_t c : chunks) ids.emplace_back(c);
    return code(world.await(*node, store->remove(ids, stampOf(version))));
  }
  Result<ReadData> read(uint64_t chunk, uint32_t block, uint32_t blocks) {
    auto data = world.await(
        *node, store->read(ChunkId(chunk), block * kBlockSize, blocks * kBlockSize, via));
    REQUIRE(data);
    return std::move(*data);
  }
  // Reads the blocks, verifies their checksums, and returns the tag of each (see fillBlock()).
  std::vector<uint64_t> tags(uint64_t chunk, uint32_t block, uint32_t blocks) {
    auto data = read(chunk, block, blocks);
    REQUIRE_MESSAGE(data, data.error().text());
    std::vector<uint64_t> out(blocks);
    if (data->hole) {
      CHECK(data->data.empty());
      CHECK(data->crcs.empty());
      return out;
    }
    REQUIRE(data->data.size() == blocks * kBlockSize);
    REQUIRE(data->crcs.size() == blocks);
    for (uint32_t i = 0; i < blocks; ++i) {
      Bytes bytes = data->data.bytes().subspan(i * kBlockSize, kBlockSize);
      CHECK(crc32c(bytes) == data->crcs[i]);
      out[i] = tagOf(bytes);
    }
    return out;
  }

  std::shared_ptr<sim::StoredFile> blockFile() {
    return world.machine(kHost).disk.find(std::string(kDirectory) + "/block");
  }

  sim::SimWorld world;
  StoreOptions options;
  FakeObjects bucket;
  bool accepted = true;  // if true, open() acts as if an MDS had accepted the store
  Packing packing;       // for write()
  Via via = Via::kDisk;  // for read() and tags()
  std::string diskKeys;  // the next simulated process starts with these; see NodeOptions
  sim::SimNode* node = nullptr;
  std::unique_ptr<Store> store;
  Error error;  // the latest error from create(), open() or a mutation

 private:
  std::unique_ptr<Env> env_;  // outlives the objects opened with it
  Errc code(const std::optional<Result<void>>& r) {
    REQUIRE(r);
    if (!*r) error = r->error();
    return *r ? Errc::kOk : r->error().code;
  }
};

inline std::vector<uint64_t> range(uint64_t from, size_t n) {
  std::vector<uint64_t> v(n);
  for (size_t i = 0; i < n; ++i) v[i] = from + i;
  return v;
}

// Runs the offline checker, which must find nothing. Requires: the store is closed.
inline void checkOffline(StoreHost& host) {
  std::vector<std::string> lines;
  auto result = host.check(&lines);
  std::string text;
  for (const auto& line : lines) text += line + "\n";
  CHECK_MESSAGE(result.clean(), text);
}

// Closes the store, runs checkOffline(), and reopens the store.
inline void checkClean(StoreHost& host) {
  host.stop();
  host.restart();
  checkOffline(host);
  host.restart();
  host.mustOpen();
}

inline Errc drop(StoreHost& host, GroupId group) {
  auto done = host.world.await(*host.node, host.store->dropGroup(group));
  REQUIRE(done);
  return *done ? Errc::kOk : done->error().code;
}

inline Changed changed(uint64_t version, uint64_t chunk, bool removed = false) {
  return {ChunkVersion(version), ChunkId(chunk), removed};
}

}  // namespace cairn::osd::test
