// How a scrub compares intact copies, and which copy wins.
#include <doctest/doctest.h>

#include "common/crc/crc32c.h"
#include "test/unit/osd/service/scrubbing.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

// Replaces a block with other bytes and a matching checksum.
void replace(TestCluster& c, size_t osd, uint32_t block, uint32_t seed) {
  auto& there = c.disk(osd).chunks[kChunk].blocks[block];
  std::ranges::copy(bytesOf(kB, seed), there.bytes.begin());
  there.crc = crc32c(there.bytes);
}

}  // namespace

TEST_CASE("if intact copies differ, the majority wins; of two copies, the primary's") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  SUBCASE("the primary has others") {
    replace(c, 1, 2, 7);
    replace(c, 1, 5, 8);
    startScrubs(c, true);
    REQUIRE(scrubsEnd(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == data);
    CHECK(c.osd(1).service.scrub().errorsRepaired == 2);
  }
  SUBCASE("another member has") {
    replace(c, 3, 2, 7);
    startScrubs(c, true);
    REQUIRE(scrubsEnd(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == data);
  }
  SUBCASE("all differ") {
    replace(c, 2, 2, 7);
    replace(c, 3, 2, 8);
    startScrubs(c, true);
    REQUIRE(scrubsEnd(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == data);
  }
  SUBCASE("two copies") {
    c.lose(3);
    c.waitForMap();
    replace(c, 2, 2, 7);
    for (size_t i : {1, 2}) {
      OutMessage m;
      m.body<schema::OsdRequest>().initScrub().setDeep(true);
      REQUIRE(c.ask(i, std::move(m), schema::Hello::Role::ADMIN));
    }
    REQUIRE(scrubsEnd(c));
    for (size_t i : {1, 2}) CHECK(c.disk(i).content(kChunk, 0, 8 * kB) == data);
  }
  SUBCASE("who lacks a change has no vote") {
    const auto before = c.disk(2).chunks[kChunk];
    auto later = data;
    std::ranges::copy(bytesOf(kB, 9), later.begin() + 2 * kB);
    REQUIRE(c.write(1, 42, 2 * kB, bytesOf(kB, 9)));
    for (size_t i : {2, 3}) c.disk(i).chunks[kChunk] = before;
    startScrubs(c, true);
    REQUIRE(scrubsEnd(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == later);
  }
}

TEST_CASE("a light scrub asks all copies, not only those that hold more or less") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  replace(c, 1, 2, 7);
  c.disk(2).chunks[kChunk].reserved.insert(9);
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.everywhere(42, 0, 8 * kB) == data);
}

TEST_CASE("a copy that is only about to take a write elsewhere in the chunk has a vote") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  replace(c, 1, 2, 7);
  for (size_t i : {2, 3}) c.disk(i).delay = 20ms;
  startScrubs(c, true);
  std::vector<TestCluster::Answer> answers;
  for (uint32_t i = 0; i < 500; ++i) {
    answers.push_back(c.askLater(1, c.writeRequest(42, (1000 + i % 7) * kB, bytesOf(kB, i)), 30s));
    c.run(3ms);
  }
  REQUIRE(c.waitFor(answers));
  for (auto& a : answers) CHECK(**a);
  REQUIRE(scrubsEnd(c));
  CHECK(c.everywhere(42, 0, 8 * kB) == data);
}

TEST_CASE("a light scrub sees that a member holds less, and compares what may differ once") {
  TestCluster c(3);
  const auto data = bytesOf(4 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  c.disk(2).chunks[kChunk].blocks.erase(2);
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.everywhere(42, 0, 4 * kB) == data);
  // Space that is reserved on one member alone is no difference.
  c.disk(3).chunks[kChunk].reserved.insert(9);
  const uint64_t before = c.disk(1).reads;
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  const uint64_t once = c.disk(1).reads;
  CHECK(once > before);
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.disk(1).reads == once);
  CHECK(c.osd(1).service.scrub().errorsFound == 1);
}

TEST_CASE("chunks that are gone do not keep a light scrub from remembering others") {
  TestCluster c(3);
  for (uint64_t first : {100, 200}) {
    for (uint64_t chunk = first; chunk < first + 8; ++chunk) {
      REQUIRE(c.write(1, chunk, 0, bytesOf(kB, 1)));
      c.disk(3).chunks[ChunkId{chunk}].reserved.insert(9);
    }
    startScrubs(c, false);
    REQUIRE(scrubsEnd(c));
    const uint64_t once = c.disk(1).reads;
    startScrubs(c, false);
    REQUIRE(scrubsEnd(c));
    CHECK(c.disk(1).reads == once);
    OutMessage m = c.request();
    auto gone = m.body<schema::OsdRequest>().initRemove().initChunks(8);
    for (uint32_t i = 0; i < 8; ++i) gone.set(i, first + i);
    REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  }
}

TEST_CASE("a light scrub reads no data, and finds chunks that a member lacks or has too many") {
  TestCluster c(3);
  for (uint64_t chunk : {42, 43}) REQUIRE(c.write(1, chunk, 0, bytesOf(4 * kB, 1)));
  const uint64_t reads = c.disk(1).reads;
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.disk(1).reads == reads);
  // One member has lost a chunk, and another keeps a chunk that was removed everywhere else.
  c.disk(2).chunks.erase(ChunkId{43});
  REQUIRE(c.write(1, 44, 0, bytesOf(4 * kB, 3)));
  const auto kept = c.disk(3).chunks[ChunkId{44}];
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 44);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  c.disk(3).chunks[ChunkId{44}] = kept;
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.everywhere(43, 0, 4 * kB) == bytesOf(4 * kB, 1));
  CHECK_FALSE(c.disk(3).chunks.contains(ChunkId{44}));
}

TEST_CASE("a primary whose store has lost changes takes them from the others, not the reverse") {
  for (const bool deep : {false, true}) {
    CAPTURE(deep);
    TestCluster c(3);
    for (uint64_t chunk : {42, 43}) REQUIRE(c.write(1, chunk, 0, bytesOf(8 * kB, 1)));
    const auto before = c.disk(1).chunks[ChunkId{42}];
    REQUIRE(c.write(1, 42, kB, bytesOf(2 * kB, 2)));
    // One chunk loses an acknowledged write; the other is lost entirely.
    c.disk(1).chunks[ChunkId{42}] = before;
    c.disk(1).chunks.erase(ChunkId{43});
    startScrubs(c, deep);
    REQUIRE(scrubsEnd(c));
    auto all = bytesOf(8 * kB, 1);
    std::ranges::copy(bytesOf(2 * kB, 2), all.begin() + kB);
    CHECK(c.everywhere(42, 0, 8 * kB) == all);
    CHECK(c.everywhere(43, 0, 8 * kB) == bytesOf(8 * kB, 1));
    CHECK(c.osd(1).service.scrub().errorsFound > 0);
  }
}

TEST_CASE("a copy that is all that is left is not given up for a damaged block in it") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  c.disk(1).chunks.erase(ChunkId{42});
  for (size_t i : {2, 3}) flipBit(c, i, 42, 3);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  const auto all = bytesOf(8 * kB, 1);
  for (size_t i : {2, 3}) {
    REQUIRE(c.disk(i).chunks.contains(ChunkId{42}));
    CHECK(std::ranges::equal(c.disk(i).content(ChunkId{42}, 4 * kB, 4 * kB),
                             std::span(all).subspan(4 * kB)));
  }
}

TEST_CASE("a scrub does not disturb writes to the chunks that it looks at") {
  TestCluster c(3);
  for (uint32_t round = 0; round < 5; ++round) {
    startScrubs(c, true);
    std::vector<TestCluster::Answer> answers;
    for (uint32_t i = 0; i < 40; ++i)
      answers.push_back(
          c.askLater(1, c.writeRequest(40 + i % 4, (i % 5) * kB, bytesOf(2 * kB, round * 50 + i))));
    REQUIRE(c.waitFor(answers));
    for (auto& a : answers) CHECK(**a);
  }
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().errorsFound == 0);
  for (uint64_t chunk = 40; chunk < 44; ++chunk) (void)c.everywhere(chunk, 0, 8 * kB);
}

TEST_CASE("a member that leaves the group during a scrub loses its vote") {
  TestCluster c(3);
  c.mds.map.pools[kPool].minSize = 1;
  c.mds.newEpoch();
  c.waitForMap();
  constexpr ChunkId kLast{1000};
  for (uint64_t chunk = 1; chunk <= 300; ++chunk) REQUIRE(c.write(1, chunk, 0, bytesOf(kB, 1)));
  REQUIRE(c.write(1, kLast.value, kB, bytesOf(3 * kB, 1)));
  REQUIRE(c.allocate(1, kLast.value, 0, kB));  // so that the write proceeds without full members
  c.disk(1).delay = 5ms;                       // it takes a while to get to the last one
  startScrubs(c, true);
  c.run(100ms);  // the scrub has its list of members
  for (size_t i : {2, 3}) c.disk(i).failMutations = Error(Errc::kNoSpace, "full");
  REQUIRE(c.writeUntilDone(kLast.value, 0, bytesOf(kB, 2)));  // on osd.1 alone
  const GroupRef group = c.osd(1).service.groups().find({kPool, PgIndex{0}});
  REQUIRE(group);
  REQUIRE(c.world.runUntil(
      [&] {
        return group->joiners.size() == 2 &&
               std::ranges::all_of(group->joiners, [](auto& j) { return j.second->following; });
      },
      5s));
  c.epoch = c.group().epoch;
  REQUIRE(c.zero(1, kLast.value, 3 * kB, kB));  // needs no room: they take it
  for (size_t i : {2, 3})
    REQUIRE(c.disk(i).chunks[kLast].version == c.disk(1).chunks[kLast].version);
  c.run(60s);
  CHECK(c.disk(1).content(kLast, 0, kB) == bytesOf(kB, 2));
  for (size_t i : {2, 3}) c.disk(i).failMutations.reset();
  REQUIRE(c.waitForCopies(3, 120s));
  CHECK(c.everywhere(kLast.value, 0, kB) == bytesOf(kB, 2));
}

TEST_CASE("a newer block that is damaged counts as an error, and the older one is no repair") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(4 * kB, 1)));
  const auto before = c.disk(1).chunks[kChunk];
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 2)));
  c.disk(1).chunks[kChunk] = before;
  for (size_t i : {2, 3}) flipBit(c, i, 42, 0);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().errorsFound == 2);
  CHECK(c.osd(1).service.scrub().errorsRepaired == 0);
  for (size_t i : {2, 3}) CHECK(c.disk(i).chunks[kChunk].blocks[0].crc == crc32c(bytesOf(kB, 2)));
}

TEST_CASE("a newer member that is damaged is repaired once another member has given its version") {
  for (size_t damaged : {2, 3}) {
    CAPTURE(damaged);
    TestCluster c(3);
    REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
    const auto before = c.disk(1).chunks[kChunk];
    REQUIRE(c.write(1, 42, 0, bytesOf(kB, 2)));
    c.disk(1).chunks[kChunk] = before;
    flipBit(c, damaged, 42, 0);
    startScrubs(c, true);
    REQUIRE(scrubsEnd(c));
    CHECK(c.osd(1).service.scrub().errorsFound == c.osd(1).service.scrub().errorsRepaired);
    CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 2));
  }
}

TEST_CASE("a newer member counts as an error while the primary has no room for its copy") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  const auto before = c.disk(1).chunks[kChunk];
  REQUIRE(c.write(1, 42, kB, bytesOf(kB, 2)));
  c.disk(1).chunks[kChunk] = before;
  c.disk(1).capacityBlocks = c.disk(1).blocks();
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().errorsFound == 2);
  CHECK(c.osd(1).service.scrub().errorsRepaired == 0);
  c.disk(1).capacityBlocks = UINT64_MAX;
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.everywhere(42, kB, kB) == bytesOf(kB, 2));
}
