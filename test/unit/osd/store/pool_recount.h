// Checks Store::stored() against the chunks' maps.
#pragma once

#include <doctest/doctest.h>

#include <set>

#include "osd/store.h"
#include "osd/store/blob.h"

namespace cairn::osd::test {

// Counts the stored bytes of each pool, and checks that Store::stored() has the same numbers.
// Returns the sum over all pools. May be called while mutations are running.
inline uint64_t recountPools(Store& store) {
  const auto chunks = store.list(ChunkId(0), 1000);
  REQUIRE(chunks);
  PoolBytes counted;
  uint64_t total = 0;
  std::set<PhysBlock> seen;
  for (const auto& [id, info] : *chunks) {
    const auto runs = store.places(id, 0, kChunkBlocks);
    REQUIRE(runs);
    uint64_t reserved = info.blocks;
    const size_t seenBefore = seen.size();
    for (const PlacedRun& run : *runs) {
      reserved -= run.count;
      const PhysRun places = onDisk({run.place, run.count});
      for (uint64_t i = 0; i < places.count; ++i) seen.insert(places.start + i);
    }
    const uint64_t bytes = (reserved + seen.size() - seenBefore) * kBlockSize;
    if (bytes != 0) counted[info.group.pool] += bytes;
    total += bytes;
  }
  CHECK(store.stored() == counted);
  return total;
}

// Requires: no mutation is running.
inline void checkPoolSpace(Store& store) {
  CHECK(recountPools(store) == store.space().usedBytes);
}

}  // namespace cairn::osd::test
