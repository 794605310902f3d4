// Helpers for the tests of scrubs, on a TestCluster of three OSDs.
#pragma once

#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/cluster.h"

namespace cairn::osd::test {

inline void startScrubs(TestCluster& c, bool deep) {
  for (size_t i = 1; i <= 3; ++i) {
    OutMessage m;
    m.body<schema::OsdRequest>().initScrub().setDeep(deep);
    REQUIRE(c.ask(i, std::move(m), schema::Hello::Role::ADMIN));
  }
}

// Runs the cluster until osd.1 has scrubbed all its groups. False if that takes over a minute.
inline bool scrubsEnd(TestCluster& c) {
  return c.world.runUntil([&] { return c.osd(1).service.scrub().groupsLeft == 0; }, 60s);
}

// Damages a stored block, and keeps its checksum.
inline void flipBit(TestCluster& c, size_t osd, uint64_t chunk, uint32_t block) {
  c.disk(osd).chunks[ChunkId{chunk}].blocks[block].bytes[99] ^= 4;
}

}  // namespace cairn::osd::test
