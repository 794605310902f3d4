// Members whose disks are full, or nearly so.
#include <algorithm>

#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/cluster.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

TEST_CASE("a full member fails the write with no space, and what was a hole is a hole again") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.disk(3).capacityBlocks = c.disk(3).blocks();
  CHECK(c.write(1, 42, 10 * kB, bytesOf(4 * kB, 2)).error().code == Errc::kNoSpace);
  auto got = c.read(1, 42, 10 * kB, 4 * kB);
  REQUIRE(got);
  CHECK(got->hole);
  for (size_t i = 1; i <= 3; ++i) CHECK(c.disk(i).blocks() == 1);
  CHECK(c.group().osds.size() == 3);
}

TEST_CASE("reserved space stays reserved when a later reservation or write finds a member full") {
  for (size_t full : {1, 3}) {
    CAPTURE(full);
    TestCluster c(3);
    REQUIRE(c.write(1, 42, 2 * kB, bytesOf(kB, 1)));
    REQUIRE(c.allocate(1, 42, 0, 10 * kB));
    const uint64_t promised = c.disk(1).blocks();
    c.disk(full).capacityBlocks = promised + 2;
    CHECK(c.allocate(1, 42, 0, 20 * kB).error().code == Errc::kNoSpace);
    for (size_t i = 1; i <= 3; ++i) CHECK(c.disk(i).blocks() == promised);
    CHECK(c.write(1, 42, 8 * kB, bytesOf(8 * kB, 2)).error().code == Errc::kNoSpace);
    for (size_t i = 1; i <= 3; ++i) CHECK(c.disk(i).blocks() == promised);
    c.disk(full).capacityBlocks = promised;
    CHECK(c.write(1, 42, 5 * kB, bytesOf(kB, 3)));
    CHECK(c.read(1, 42, 2 * kB, kB)->data == bytesOf(kB, 1));
    CHECK(c.group().osds.size() == 3);
  }
}

TEST_CASE("a write into reserved space is not refused for a member that joined without it") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.lose(3);
  c.waitForMap();
  REQUIRE(c.allocate(1, 42, 0, 8 * kB));
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  REQUIRE(c.disk(3).blocks() == 1);
  c.disk(3).capacityBlocks = 1;
  CHECK(c.write(1, 42, 2 * kB, bytesOf(2 * kB, 2)));
  CHECK(c.group().osds == std::vector{OsdId{1}, OsdId{2}});
  for (size_t i : {1, 2}) CHECK(c.disk(i).blocks() == 8);
  // The full member tries to rejoin, but does not block writes.
  for (uint32_t i = 0; i < 20; ++i) {
    c.run(500ms);
    CHECK(c.writeUntilDone(42, (4 + i % 4) * kB, bytesOf(kB, i)));
  }
  CHECK(c.group().osds.size() == 2);
  c.disk(3).capacityBlocks = UINT64_MAX;
  REQUIRE(c.waitForCopies(3));
  CHECK(c.everywhere(42, 2 * kB, 2 * kB) == bytesOf(2 * kB, 2));
}

TEST_CASE("a full member that returns gets the removals that make room for the writes it missed") {
  TestCluster c(3);
  constexpr uint64_t kRemoved = 100;
  REQUIRE(c.write(1, kRemoved, 0, bytesOf(8 * kB, 1)));
  c.disk(3).capacityBlocks = c.disk(3).blocks();
  c.lose(3);
  c.waitForMap();
  // These come first in the backlog, and outnumber the chunks that are recovered at once.
  for (uint64_t chunk = 1; chunk <= 8; ++chunk) REQUIRE(c.writeUntilDone(chunk, 0, bytesOf(kB, 2)));
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, kRemoved);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  CHECK(c.everywhere(8, 0, kB) == bytesOf(kB, 2));
}

TEST_CASE("a full member that returns is compared only every few seconds") {
  TestCluster c(3);
  c.disk(3).capacityBlocks = 0;
  c.lose(3);
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 1)));
  c.restart(3);
  c.run(2s);
  const uint64_t reads = c.disk(1).dataReads;
  c.run(20s);
  CHECK(c.disk(1).dataReads - reads <= 5);
  c.disk(3).capacityBlocks = UINT64_MAX;
  REQUIRE(c.waitForCopies(3, 6s));
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 1));
}

TEST_CASE("a primary says that a member is nearly full, for as long as it is") {
  TestCluster c(3);
  const auto says = [&] {
    auto answer = c.ask(1, c.writeRequest(42, 0, bytesOf(kB, 1)));
    REQUIRE(answer);
    return answer->body<schema::OsdReply>().getNearlyFull();
  };
  CHECK_FALSE(says());
  for (size_t i : {1, 3}) {
    c.disk(i).nearlyFull = true;
    CHECK(says());
    c.disk(i).nearlyFull = false;
    CHECK_FALSE(says());
  }
  // The primary does not repeat a member's nearlyFull forever.
  c.disk(3).nearlyFull = true;
  CHECK(says());
  c.run(6s);
  auto answer = c.ask(1, c.readRequest(42, 0, kB));
  REQUIRE(answer);
  CHECK_FALSE(answer->body<schema::OsdReply>().getNearlyFull());
}

TEST_CASE("an append that a full member refuses leaves the bytes before it readable") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(5000, 1)));
  c.disk(3).capacityBlocks = c.disk(3).blocks();
  CHECK(c.write(1, 42, 5000, bytesOf(100'000, 2)).error().code == Errc::kNoSpace);
  auto got = c.read(1, 42, 0, 8192);
  REQUIRE(got);
  CHECK(std::equal(got->data.begin(), got->data.begin() + 5000, bytesOf(5000, 1).begin()));
  auto behind = c.read(1, 42, 8192, 4096);
  REQUIRE(behind);
  CHECK(behind->hole);
}

TEST_CASE("when every member is full, a failed overwrite leaves the old data readable") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  for (size_t i = 1; i <= 2; ++i) c.disk(i).failMutations = Error(Errc::kNoSpace, "full");
  CHECK(c.write(1, 42, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  auto got = c.read(1, 42, 0, kB);
  REQUIRE(got);
  CHECK(got->data == bytesOf(kB, 1));
  CHECK(c.group().osds.size() == 2);
}

TEST_CASE("an overwrite of shared blocks is taken back if a member has no room for it") {
  for (const size_t firstFull : {2, 3})
    for (const bool overZeros : {false, true}) {
      CAPTURE(firstFull);
      CAPTURE(overZeros);
      TestCluster c(3);
      auto old = bytesOf(3 * kB, 1);
      if (overZeros) std::fill_n(old.begin() + kB, 2 * kB, 0);
      REQUIRE(c.write(1, 43, 0, old));
      REQUIRE(c.clone(1, 43, 0, 42, 0, 3 * kB));
      for (size_t i = firstFull; i <= 3; ++i) {
        // A member that joined later holds zeros as holes.
        for (uint32_t block : {1u, 2u})
          if (overZeros) c.disk(i).chunks[kChunk].blocks.erase(block);
        c.disk(i).capacityBlocks = c.disk(i).blocks();
      }

      // Clients repeat a refused write. By then, the blocks are shared only on the full members.
      for (int attempt = 0; attempt < 2; ++attempt) {
        const auto refused = c.write(1, 42, kB, bytesOf(2 * kB, 2));
        REQUIRE_FALSE(refused);
        CHECK(refused.error().code == Errc::kNoSpace);
      }
      CHECK(c.group().osds.size() == 3);
      CHECK(c.everywhere(42, 0, 3 * kB) == old);
      for (size_t i : {2, 3})
        CHECK(c.disk(i).chunks[kChunk].version == c.disk(1).chunks[kChunk].version);

      CHECK(c.zero(1, 42, 0, kB));
      for (size_t i : {2, 3}) c.disk(i).capacityBlocks = UINT64_MAX;
      CHECK(c.write(1, 42, 0, bytesOf(3 * kB, 2)));
      CHECK(c.everywhere(42, 0, 3 * kB) == bytesOf(3 * kB, 2));
    }
}

TEST_CASE("zeroing on a full member frees its whole blocks before it rewrites a shared edge") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(3 * kB, 1)));
  REQUIRE(c.clone(1, 42, 0, 43, 0, kB));
  c.disk(2).capacityBlocks = c.disk(2).blocks();
  REQUIRE(c.zero(1, 42, 100, 3 * kB - 100));
  auto expected = bytesOf(100, 1);
  expected.resize(3 * kB);
  CHECK(c.everywhere(42, 0, 3 * kB) == expected);
}

TEST_CASE("an overwrite is not taken back with the data of a full member that has lost some") {
  TestCluster c(3);
  REQUIRE(c.write(1, 43, 0, bytesOf(2 * kB, 1)));
  REQUIRE(c.clone(1, 43, 0, 42, 0, 2 * kB));
  auto& stale = c.disk(2).chunks[kChunk];
  SUBCASE("it has lost a block") {
    stale.blocks.erase(1);
  }
  SUBCASE("it has lost a change, which the checksums do not show") {
    --stale.version.value;
  }
  c.disk(2).capacityBlocks = c.disk(2).blocks();
  CHECK(c.write(1, 42, 0, bytesOf(2 * kB, 2)));
  CHECK(c.group().osds == std::vector{OsdId{1}, OsdId{3}});
  CHECK(c.disk(1).content(kChunk, 0, 2 * kB) == bytesOf(2 * kB, 2));
}

TEST_CASE("an overwrite is taken back with the data of a second full member") {
  TestCluster c(3);
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 1)));
  REQUIRE(c.clone(1, 43, 0, 42, 0, kB));
  c.disk(2).chunks[kChunk].blocks[0].bytes[17] ^= 1;
  for (size_t i : {2, 3}) c.disk(i).capacityBlocks = c.disk(i).blocks();
  CHECK(c.write(1, 42, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  CHECK(c.group().osds.size() == 3);
  CHECK(c.disk(1).content(kChunk, 0, kB) == bytesOf(kB, 1));
}

TEST_CASE("a full member whose old data is damaged is taken out, and back in when it has room") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.disk(2).chunks[kChunk].blocks[0].bytes[17] ^= 1;
  c.disk(2).failMutations = Error(Errc::kNoSpace, "full");
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 2)));
  CHECK(c.group().osds == std::vector{OsdId{1}});
  CHECK(c.readUntilDone(42, 0, kB)->data == bytesOf(kB, 2));
  c.run(2s);
  CHECK(c.group().osds.size() == 1);
  c.disk(2).failMutations.reset();
  REQUIRE(c.waitForCopies(2));
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 2));
}

TEST_CASE("a primary without room for an overwrite takes it back from the others") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.disk(1).failMutations = Error(Errc::kNoSpace, "full");
  CHECK(c.write(1, 42, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 1));
  CHECK(c.group().osds.size() == 2);
}

TEST_CASE("a primary without room to repair a damaged block returns another member's copy") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(3 * kB, 1)));
  c.disk(1).chunks[kChunk].blocks[1].bytes[17] ^= 1;
  c.disk(1).failMutations = Error(Errc::kNoSpace, "full");
  auto expected = bytesOf(3 * kB, 1);
  expected.resize(4 * kB);
  auto got = c.read(1, 42, 0, 4 * kB);
  REQUIRE(got);
  CHECK(got->data == expected);
  for (size_t i = 1; i <= 2; ++i) c.disk(i).chunks[kChunk].blocks[2].bytes[17] ^= 1;
  CHECK(c.read(1, 42, 0, 4 * kB).error().code == Errc::kCorrupt);
  CHECK(c.osd(1).storeErrors.empty());
}

TEST_CASE("a group moves off a full primary that has refused a new chunk") {
  TestCluster c(3);
  c.mds.map.pools[kPool].replicas = 2;
  c.mds.map.pools[kPool].minSize = 1;
  c.setGroup({1, 2});
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 1)));
  c.disk(1).capacityBlocks = c.disk(1).blocks();
  c.disk(1).reserveBlocks = 1;
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  c.mds.target = {OsdId{2}, OsdId{3}};
  c.mds.newEpoch();
  REQUIRE(c.waitForCopies(2));
  CHECK(c.group().osds == c.mds.target);
  CHECK(c.disk(3).content(kChunk, 0, kB) == bytesOf(kB, 1));
  for (size_t i = 1; i <= 3; ++i) CHECK(c.disk(i).blocks() == 1);
}

TEST_CASE("a full member that has refused a new chunk stays in sync under a new primary") {
  TestCluster c(3);
  c.mds.map.pools[kPool].minSize = 3;
  c.mds.newEpoch();
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 1)));
  c.disk(3).capacityBlocks = c.disk(3).blocks();
  c.disk(3).reserveBlocks = 1;
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  c.setGroup({2, 1, 3});
  c.waitForMap();
  REQUIRE(c.readUntilDone(42, 0, kB, 3));
  CHECK(c.mds.reports == 0);
  CHECK(c.disk(3).chunks.at(ChunkId{43}).version == c.disk(2).chunks.at(ChunkId{43}).version);
  // A client's zeros must not use the reserve.
  CHECK(c.write(2, 44, 0, std::vector<uint8_t>(kB)).error().code == Errc::kNoSpace);
  CHECK(c.disk(3).blocks() == 1);
}
