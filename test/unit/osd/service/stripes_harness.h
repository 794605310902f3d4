// Helpers for tests of erasure-coded groups: the test cluster's erasure code, a client with a model
// of the data, and a check that the shards are consistent.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <map>
#include <vector>

#include <doctest/doctest.h>

#include "common/erasure/erasure_code.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/erasure/shard_layout.h"
#include "test/unit/osd/service/cluster.h"

namespace cairn::osd::test {

inline constexpr TestCluster::Stripes kSix{4, 2, 2};

inline ShardLayout layoutOf(TestCluster& c) {
  return ShardLayout::of(c.mds.map.pools[kPool]);
}

inline std::vector<uint8_t> shard(TestCluster& c, size_t osd, uint64_t chunk, uint32_t rows) {
  const uint8_t s = c.group().shardOf(OsdId{static_cast<uint32_t>(osd)});
  return c.disk(osd).content(inStore(ChunkId{chunk}, s), 0, rows * kB);
}

// Runs until no change is in flight or staged.
inline void rest(TestCluster& c) {
  const bool resting = c.world.runUntil(
      [&] {
        for (size_t i = 1; i <= layoutOf(c).shards(); ++i)
          for (const auto& [id, stored] : c.disk(i).chunks)
            if (isStaged(id) && !stored.blocks.empty()) return false;
        return true;
      },
      20s);
  CHECK(resting);
  c.run(100ms);  // gives the primary time to learn that nothing is staged
}

// Checks that the parity shards match the data shards, and that nothing is staged.
inline void checkWords(TestCluster& c, uint64_t chunk, uint32_t rows) {
  rest(c);
  const ShardLayout l = layoutOf(c);
  const ErasureCode code(l.data, l.parity);
  std::vector<std::vector<uint8_t>> shards(l.shards()), made(l.parity);
  for (uint32_t i = 1; i <= l.shards(); ++i) {
    shards[c.group().shardOf(OsdId{i})] = shard(c, i, chunk, rows);
  }
  std::vector<const uint8_t*> data;
  std::vector<uint8_t*> parity;
  for (uint32_t d = 0; d < l.data; ++d) data.push_back(shards[d].data());
  for (auto& p : made) {
    p.resize(size_t{rows} * kB);
    parity.push_back(p.data());
  }
  code.encode(data, parity, size_t{rows} * kB);
  for (uint32_t p = 0; p < l.parity; ++p) CHECK(shards[l.data + p] == made[p]);
}

// A client that tracks the expected contents.
struct Model {
  TestCluster& c;
  uint64_t chunk;
  std::vector<uint8_t> bytes;

  Model(TestCluster& cluster, uint64_t id, uint32_t blocks)
      : c(cluster), chunk(id), bytes(size_t{blocks} * kB) {}

  void write(uint32_t offset, uint32_t length, uint32_t seed) {
    auto data = bytesOf(length, seed);
    std::ranges::copy(data, bytes.begin() + offset);
    auto done = c.writeUntilDone(chunk, offset, data);
    REQUIRE_MESSAGE(done, done.error().text());
  }
  void zero(uint32_t offset, uint32_t length) {
    std::fill_n(bytes.begin() + offset, length, 0);
    auto done = c.zero(c.primary(), chunk, offset, length);
    REQUIRE_MESSAGE(done, done.error().text());
  }
  void check() {
    for (uint32_t at = 0; at < bytes.size(); at += 256 * kB) {
      const auto length = static_cast<uint32_t>(std::min<size_t>(256 * kB, bytes.size() - at));
      auto got = c.readUntilDone(chunk, at, length);
      REQUIRE_MESSAGE(got, got.error().text());
      CHECK(std::equal(got->data.begin(), got->data.end(), bytes.begin() + at));
    }
  }
};

struct Draws {
  explicit Draws(uint64_t seed) : state(seed * 0x9e3779b97f4a7c15) {}
  uint32_t operator()(uint32_t below) {
    state = state * 6364136223846793005 + 1442695040888963407;
    return static_cast<uint32_t>((state >> 33) % below);
  }
  uint64_t state;
};

// The number of seeds for a randomized test: $CAIRN_SEEDS if it is set, otherwise `unlessAsked`.
inline uint64_t seeds(uint64_t unlessAsked) {
  const char* asked = std::getenv("CAIRN_SEEDS");
  return asked == nullptr ? unlessAsked : std::strtoull(asked, nullptr, 10);
}

// Injects random faults: kills and restarts OSDs, slows disks, and cuts connections for a while.
struct Chaos {
  TestCluster& c;
  Draws& random;
  bool bold;                        // if true, may kill more OSDs than the group tolerates
  std::map<size_t, int> dead = {};  // OSD -> steps until its restart

  // Takes one random step. If `ending` is true, restarts all dead OSDs and heals the network.
  void step(bool ending) {
    const ShardLayout l = layoutOf(c);
    for (auto at = dead.begin(); at != dead.end();) {
      if (--at->second > 0 && !ending) {
        ++at;
        continue;
      }
      c.restart(at->first);
      at = dead.erase(at);
    }
    const bool spare =
        bold ? dead.size() <= l.parity : c.group().inSync() > l.data && dead.size() < l.parity;
    if (!ending && spare && random(25) == 0) {
      const size_t victim = 1 + random(l.shards());
      if (c.alive(victim) &&
          std::ranges::count(c.group().osds, OsdId{static_cast<uint32_t>(victim)}) != 0) {
        c.kill(victim);
        if (random(2) == 0) c.mds.markDown(OsdId{static_cast<uint32_t>(victim)});
        dead[victim] = 5 + static_cast<int>(random(120));
      }
    }
    if (random(10) == 0)
      c.disk(1 + random(l.shards())).delay = std::chrono::microseconds(50 + random(8000));
    if (ending || random(60) == 0) {
      c.world.network().healAll();
    } else if (random(60) == 0) {
      const auto from = TestCluster::host(1 + random(l.shards()));
      c.world.network().cut(from, TestCluster::host(1 + random(l.shards())));
    }
    for (auto& [id, ticks] : dead)
      if (c.mds.map.osds[OsdId{static_cast<uint32_t>(id)}].up && random(40) == 0)
        c.mds.markDown(OsdId{static_cast<uint32_t>(id)});
    c.run(std::chrono::microseconds(200 + random(20000)));
  }
};

}  // namespace cairn::osd::test
