// Damaged blocks: their detection, their repair, and the record of those that are lost.
#include <doctest/doctest.h>

#include <ranges>

#include "common/crc/crc32c.h"
#include "test/unit/osd/service/scrubbing.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

TEST_CASE("a deep scrub finds flipped bytes on every member and repairs them") {
  TestCluster c(3);
  for (uint64_t chunk = 40; chunk < 50; ++chunk)
    REQUIRE(c.write(1, chunk, 0, bytesOf(8 * kB, static_cast<uint32_t>(chunk))));
  flipBit(c, 1, 41, 3);
  flipBit(c, 1, 42, 0);
  flipBit(c, 2, 42, 5);
  flipBit(c, 3, 49, 7);
  flipBit(c, 3, 41, 2);
  startScrubs(c, true);
  CHECK(c.osd(1).service.scrub().groupsLeft == 1);
  REQUIRE(scrubsEnd(c));
  const ScrubProgress p = c.osd(1).service.scrub();
  CHECK(p.errorsFound == 5);
  CHECK(p.errorsRepaired == 5);
  CHECK(p.unrepairable == 0);
  for (uint64_t chunk = 40; chunk < 50; ++chunk)
    CHECK(c.everywhere(chunk, 0, 8 * kB) == bytesOf(8 * kB, static_cast<uint32_t>(chunk)));
}

TEST_CASE("a repair that has no room does not stop the scrub, and is repeated") {
  for (size_t full : {1u, 2u}) {
    CAPTURE(full);
    TestCluster c(3);
    for (uint32_t chunk : {41u, 42u}) REQUIRE(c.write(1, chunk, 0, bytesOf(kB, chunk)));
    flipBit(c, full, 41, 0);
    flipBit(c, 3, 42, 0);
    c.disk(full).capacityBlocks = 0;
    startScrubs(c, true);
    REQUIRE(scrubsEnd(c));
    CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 42));
    c.disk(full).capacityBlocks = UINT64_MAX;
    c.world.run(10s);
    CHECK(c.everywhere(41, 0, kB) == bytesOf(kB, 41));
  }
}

TEST_CASE("a block that is damaged everywhere is counted until it is rewritten or removed") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 3);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  CHECK(c.readUntilDone(42, 3 * kB, kB).error().code == Errc::kCorrupt);
  REQUIRE(c.write(1, 42, 3 * kB, bytesOf(kB, 2)));
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 0);
  (void)c.everywhere(42, 0, 8 * kB);
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 3);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 42);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  startScrubs(c, false);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 0);
}

TEST_CASE("the record of a lost block survives a restart and a change of primary") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 3);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  auto lost = [&](size_t osd, size_t count) {
    return c.world.runUntil([&] { return c.osd(osd).service.scrub().unrepairable == count; }, 60s);
  };
  REQUIRE(lost(1, 1));
  c.run(20s);
  CHECK(lost(1, 1));
  SUBCASE("restart") {
    c.kill(1);
    c.restart(1);
    c.waitForMap();
    CHECK(lost(1, 1));
  }
  SUBCASE("another primary") {
    c.lose(1);
    c.waitForMap();
    CHECK(lost(2, 1));
    CHECK(c.osd(3).service.scrub().unrepairable == 0);  // only the primary reports it
  }
  SUBCASE("written anew") {
    REQUIRE(c.write(1, 42, 3 * kB, bytesOf(kB, 2)));
    CHECK(lost(1, 0));
    c.run(20s);
    c.lose(1);
    c.waitForMap();
    c.run(20s);
    CHECK(lost(2, 0));
  }
  SUBCASE("removed") {
    OutMessage m = c.request();
    m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 42);
    REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
    CHECK(lost(1, 0));
  }
}

TEST_CASE("every member reports a damaged group, from its start until the damage is gone") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 0);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  auto reports = [&](size_t osd) { return !c.osd(osd).service.scrub().damaged.empty(); };
  CHECK(c.world.runUntil([&] { return reports(1) && reports(2) && reports(3); }, 8s));

  c.setGroup({1, 2});
  c.waitForMap();
  CHECK_FALSE(reports(3));  // it has left the group

  c.kill(1);
  flipBit(c, 1, 42, 0);  // intact again
  c.restart(1);
  REQUIRE_FALSE(c.osd(1).map.map());
  CHECK(reports(1));
  CHECK(c.world.runUntil([&] { return !reports(1) && !reports(2); }, 15s));  // repaired

  // osd.3 returns with its damaged copy, but the group's data was given up.
  c.setGroup({1, 2, 3});
  c.mds.map.pools[kPool].pgs[0].emptied = c.mds.map.epoch;
  c.waitForMap();
  CHECK(c.world.runUntil([&] { return !reports(3); }, 8s));
}

TEST_CASE("lost blocks are recorded together, not with a sync for each chunk") {
  TestCluster c(3);
  for (uint64_t chunk = 100; chunk < 125; ++chunk) {
    REQUIRE(c.write(1, chunk, 0, bytesOf(kB, 1)));
    for (size_t i = 1; i <= 3; ++i) flipBit(c, i, chunk, 0);
  }
  const TimePoint began = c.clientEnv().reactor.now();
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  c.run(2s);
  const auto seconds = static_cast<uint64_t>((c.clientEnv().reactor.now() - began) / 1s);
  CHECK(c.osd(1).service.scrub().unrepairable == 25);
  CHECK(c.disk(1).notesKept > 0);
  CHECK(c.disk(1).notesKept <= seconds + 1);
  CHECK(std::ranges::count(c.disk(1).notes["damage"], '\n') == 25);
  // The same holds for damage found just before the OSD stops.
  REQUIRE(c.write(1, 200, 0, bytesOf(kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 200, 0);
  CHECK_FALSE(c.read(1, 200, 0, kB));
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 26; }, 10s));
  c.kill(1);
  CHECK(std::ranges::count(c.disk(1).notes["damage"], '\n') == 26);
}

TEST_CASE("a read records a lost block without a scrub") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 3);
  CHECK(c.readUntilDone(42, 3 * kB, kB).error().code == Errc::kCorrupt);
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 1; }, 10s));
}

TEST_CASE("the end of a scrub keeps the record of a lost block in a chunk that is newer") {
  TestCluster c(3);
  for (uint64_t chunk = 100; chunk < 200; ++chunk) REQUIRE(c.write(1, chunk, 0, bytesOf(kB, 1)));
  c.disk(1).delay = 2ms;
  const uint64_t reads = c.disk(1).reads;
  startScrubs(c, true);
  REQUIRE(c.world.runUntil([&] { return c.disk(1).reads > reads; }, 10s));  // it has its list
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 0);
  CHECK(c.read(1, 42, 0, kB).error().code == Errc::kCorrupt);
  REQUIRE(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 1; }, 60s));
  REQUIRE(c.osd(1).service.scrub().groupsLeft == 1);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
}

TEST_CASE("a damaged block is not repaired with the zeros of members that have lost it") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  flipBit(c, 1, 42, 3);
  c.disk(2).chunks[ChunkId{42}].blocks.erase(3);
  c.disk(3).chunks.erase(ChunkId{42});
  const auto isLost = [&] {
    const auto got = c.readUntilDone(42, 3 * kB, kB);
    return !got && got.error().code == Errc::kCorrupt;
  };
  CHECK(isLost());
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  CHECK(isLost());
  c.lose(1);
  CHECK(isLost());
  CHECK(c.readUntilDone(42, 0, 3 * kB));
}

TEST_CASE("damage is no loss while a member that may have a good copy does not answer") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  flipBit(c, 1, 42, 3);
  c.kill(2);
  CHECK(c.read(1, 42, 3 * kB, kB).error().code != Errc::kCorrupt);
  c.restart(2);
  auto got = c.readUntilDone(42, 0, 8 * kB);
  REQUIRE(got);
  CHECK(got->data == bytesOf(8 * kB, 1));
}

TEST_CASE("a damaged block is checked under its lock") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) {
    flipBit(c, i, 42, 3);
    c.disk(i).delay = 1ms;
  }
  startScrubs(c, true);
  std::vector<TestCluster::Answer> answers;
  for (uint32_t i = 0; i < 5000; ++i) {
    answers.push_back(c.askLater(1, c.writeRequest(42, (4 + i % 4) * kB, bytesOf(kB, i)), 30s));
    c.run(2ms);
  }
  REQUIRE(c.waitFor(answers));
  REQUIRE(scrubsEnd(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  for (size_t i = 1; i <= 3; ++i) CHECK(c.disk(i).violations == 0);
}

TEST_CASE("an empty member joins despite a lost block, and reads of that block still fail") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  REQUIRE(c.write(1, 43, 0, bytesOf(8 * kB, 2)));
  c.lose(3);
  for (size_t i = 1; i <= 2; ++i) flipBit(c, i, 42, 3);
  c.disk(3).chunks.clear();
  c.disk(3).groups.clear();
  c.disk(3).removals.clear();
  c.waitForMap();
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  CHECK(c.readUntilDone(42, 3 * kB, kB).error().code == Errc::kCorrupt);
  CHECK(c.everywhere(43, 0, 8 * kB) == bytesOf(8 * kB, 2));
  // The same holds with another primary.
  c.lose(1);
  c.waitForMap();
  auto lost = c.readUntilDone(42, 3 * kB, kB);
  REQUIRE_FALSE(lost);
  CHECK(lost.error().code == Errc::kCorrupt);
  const auto& there = c.disk(3).chunks.at(ChunkId{42}).blocks.at(3);
  CHECK(there.crc != crc32c(there.bytes));
  auto rest = c.readUntilDone(42, 4 * kB, 4 * kB);
  REQUIRE(rest);
  const auto all = bytesOf(8 * kB, 1);
  CHECK(std::equal(rest->data.begin(), rest->data.end(), all.begin() + 4 * kB));
}

TEST_CASE("a member's own block is not given up for one that is damaged everywhere else") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  c.lose(3);
  REQUIRE(c.write(1, 42, 3 * kB, bytesOf(kB, 2)));
  for (size_t i = 1; i <= 2; ++i) flipBit(c, i, 42, 3);
  c.waitForMap();
  c.restart(3);
  c.run(5s);
  CHECK(c.readUntilDone(42, 3 * kB, kB).error().code == Errc::kCorrupt);  // not the stale block
  CHECK(c.group().osds.size() == 2);
  const auto all = bytesOf(8 * kB, 1);
  CHECK(std::ranges::equal(c.disk(3).content(ChunkId{42}, 3 * kB, kB),
                           std::span(all).subspan(3 * kB, kB)));
  // Once rewritten, the block does not prevent the join.
  REQUIRE(c.writeUntilDone(42, 3 * kB, bytesOf(kB, 3)));
  CHECK(c.waitForCopies(3));
}

TEST_CASE("a block that is damaged on all in-sync members is repaired from a joiner that has it") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  c.lose(3);
  REQUIRE(c.write(1, 42, 5 * kB, bytesOf(kB, 2)));
  for (size_t i = 1; i <= 2; ++i) flipBit(c, i, 42, 3);
  c.waitForMap();
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  auto got = c.readUntilDone(42, 0, 5 * kB);
  REQUIRE(got);
  CHECK(std::ranges::equal(got->data, bytesOf(8 * kB, 1) | std::views::take(5 * kB)));
}

TEST_CASE("a lost block is checked again after a member was briefly away") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flipBit(c, i, 42, 3);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  c.run(20s);
  flipBit(c, 3, 42, 3);  // intact again
  c.run(20s);
  REQUIRE(c.osd(1).service.scrub().unrepairable == 1);
  c.setGroup({1, 2, 3});  // all that remains of a brief absence: a new epoch, the same members
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 0; }, 60s));
  CHECK(c.everywhere(42, 0, 8 * kB) == bytesOf(8 * kB, 1));
}

TEST_CASE("a member that returns to an unchanged group keeps a block that the last copy lost") {
  TestCluster c(3);
  c.mds.map.pools[kPool].minSize = 2;
  c.mds.newEpoch();
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(8 * kB, 1)));
  c.lose(3);
  c.lose(2);
  c.waitForMap();
  flipBit(c, 1, 42, 3);
  c.restart(2);
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  auto got = c.readUntilDone(42, 0, 8 * kB);
  REQUIRE(got);
  CHECK(got->data == bytesOf(8 * kB, 1));
  CHECK(c.everywhere(42, 0, 8 * kB) == bytesOf(8 * kB, 1));
}
