// Scrubs: detection, repair and scheduling.
#include <doctest/doctest.h>

#include <ranges>

#include "common/crc/crc32c.h"
#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/cluster.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

void ask(TestCluster& c, bool deep) {
  for (size_t i = 1; i <= 3; ++i) {
    OutMessage m;
    m.body<schema::OsdRequest>().initScrub().setDeep(deep);
    REQUIRE(c.ask(i, std::move(m), schema::Hello::Role::ADMIN));
  }
}

bool done(TestCluster& c) {
  return c.world.runUntil([&] { return c.osd(1).service.scrub().groupsLeft == 0; }, 60s);
}

void flip(TestCluster& c, size_t osd, uint64_t chunk, uint32_t block) {
  c.disk(osd).chunks[ChunkId{chunk}].blocks[block].bytes[99] ^= 4;
}

}  // namespace

TEST_CASE("a deep scrub finds flipped bytes on every member and mends them") {
  TestCluster c(3);
  for (uint64_t chunk = 40; chunk < 50; ++chunk)
    REQUIRE(c.write(1, chunk, 0, bytesOf(8 * kB, static_cast<uint32_t>(chunk))));
  flip(c, 1, 41, 3);
  flip(c, 1, 42, 0);
  flip(c, 2, 42, 5);
  flip(c, 3, 49, 7);
  flip(c, 3, 41, 2);
  ask(c, true);
  CHECK(c.osd(1).service.scrub().groupsLeft == 1);
  REQUIRE(done(c));
  const ScrubProgress p = c.osd(1).service.scrub();
  CHECK(p.errorsFound == 5);
  CHECK(p.errorsRepaired == 5);
  CHECK(p.unrepairable == 0);
  for (uint64_t chunk = 40; chunk < 50; ++chunk)
    CHECK(c.everywhere(chunk, 0, 8 * kB) == bytesOf(8 * kB, static_cast<uint32_t>(chunk)));
}

TEST_CASE("what is damaged everywhere is counted until it is written anew or removed") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 42, 3);
  ask(c, true);
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  CHECK(c.readUntilDone(42, 3 * kB, kB).error().code == Errc::kCorrupt);
  REQUIRE(c.write(1, 42, 3 * kB, bytesOf(kB, 2)));
  ask(c, true);
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 0);
  (void)c.everywhere(42, 0, 8 * kB);
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 42, 3);
  ask(c, true);
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 42);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  ask(c, false);
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 0);
}

TEST_CASE("what is lost is known after a restart, to the next primary, and until it is not lost") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 42, 3);
  ask(c, true);
  REQUIRE(done(c));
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
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 42, 0);
  ask(c, true);
  REQUIRE(done(c));
  auto reports = [&](size_t osd) { return !c.osd(osd).service.scrub().damaged.empty(); };
  CHECK(c.world.runUntil([&] { return reports(1) && reports(2) && reports(3); }, 8s));

  c.setGroup({1, 2});
  c.waitForMap();
  CHECK_FALSE(reports(3));  // it has left the group

  c.kill(1);
  flip(c, 1, 42, 0);  // intact again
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

TEST_CASE("what is lost is recorded together, not with a sync for each chunk") {
  TestCluster c(3);
  for (uint64_t chunk = 100; chunk < 125; ++chunk) {
    REQUIRE(c.write(1, chunk, 0, bytesOf(kB, 1)));
    for (size_t i = 1; i <= 3; ++i) flip(c, i, chunk, 0);
  }
  const TimePoint began = c.clientEnv().reactor.now();
  ask(c, true);
  REQUIRE(done(c));
  c.run(2s);
  const auto seconds = static_cast<uint64_t>((c.clientEnv().reactor.now() - began) / 1s);
  CHECK(c.osd(1).service.scrub().unrepairable == 25);
  CHECK(c.disk(1).notesKept > 0);
  CHECK(c.disk(1).notesKept <= seconds + 1);
  CHECK(std::ranges::count(c.disk(1).notes["damage"], '\n') == 25);
  // The same holds for damage found just before the OSD stops.
  REQUIRE(c.write(1, 200, 0, bytesOf(kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 200, 0);
  CHECK_FALSE(c.read(1, 200, 0, kB));
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 26; }, 10s));
  c.kill(1);
  CHECK(std::ranges::count(c.disk(1).notes["damage"], '\n') == 26);
}

TEST_CASE("a read that meets what is lost has it known, without a scrub") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 42, 3);
  CHECK(c.readUntilDone(42, 3 * kB, kB).error().code == Errc::kCorrupt);
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 1; }, 10s));
}

TEST_CASE("damage is not taken for a loss while a member that may have it whole does not answer") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  flip(c, 1, 42, 3);
  c.kill(2);
  CHECK(c.read(1, 42, 3 * kB, kB).error().code != Errc::kCorrupt);
  c.restart(2);
  auto got = c.readUntilDone(42, 0, 8 * kB);
  REQUIRE(got);
  CHECK(got->data == bytesOf(8 * kB, 1));
}

namespace {

// Replaces a block with other bytes and a matching checksum.
void replace(TestCluster& c, size_t osd, uint32_t block, uint32_t seed) {
  auto& there = c.disk(osd).chunks[kChunk].blocks[block];
  std::ranges::copy(bytesOf(kB, seed), there.bytes.begin());
  there.crc = crc32c(there.bytes);
}

}  // namespace

TEST_CASE("of copies that differ and are intact most are right, and of two the primary's") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  SUBCASE("the primary has others") {
    replace(c, 1, 2, 7);
    replace(c, 1, 5, 8);
    ask(c, true);
    REQUIRE(done(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == data);
    CHECK(c.osd(1).service.scrub().errorsRepaired == 2);
  }
  SUBCASE("another member has") {
    replace(c, 3, 2, 7);
    ask(c, true);
    REQUIRE(done(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == data);
  }
  SUBCASE("all differ") {
    replace(c, 2, 2, 7);
    replace(c, 3, 2, 8);
    ask(c, true);
    REQUIRE(done(c));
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
    REQUIRE(done(c));
    for (size_t i : {1, 2}) CHECK(c.disk(i).content(kChunk, 0, 8 * kB) == data);
  }
  SUBCASE("who lacks a change has no vote") {
    const auto before = c.disk(2).chunks[kChunk];
    auto later = data;
    std::ranges::copy(bytesOf(kB, 9), later.begin() + 2 * kB);
    REQUIRE(c.write(1, 42, 2 * kB, bytesOf(kB, 9)));
    for (size_t i : {2, 3}) c.disk(i).chunks[kChunk] = before;
    ask(c, true);
    REQUIRE(done(c));
    CHECK(c.everywhere(42, 0, 8 * kB) == later);
  }
}

TEST_CASE("a light scrub asks all copies, not only those that hold more or less") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  replace(c, 1, 2, 7);
  c.disk(2).chunks[kChunk].reserved.insert(9);
  ask(c, false);
  REQUIRE(done(c));
  CHECK(c.everywhere(42, 0, 8 * kB) == data);
}

TEST_CASE("a copy that is only about to take a write elsewhere in the chunk has a vote") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  replace(c, 1, 2, 7);
  for (size_t i : {2, 3}) c.disk(i).delay = 20ms;
  ask(c, true);
  std::vector<TestCluster::Answer> answers;
  for (uint32_t i = 0; i < 500; ++i) {
    answers.push_back(c.askLater(1, c.writeRequest(42, (1000 + i % 7) * kB, bytesOf(kB, i)), 30s));
    c.run(3ms);
  }
  REQUIRE(c.waitFor(answers));
  for (auto& a : answers) CHECK(**a);
  REQUIRE(done(c));
  CHECK(c.everywhere(42, 0, 8 * kB) == data);
}

TEST_CASE("a light scrub sees that a member holds less, and compares what may differ once") {
  TestCluster c(3);
  const auto data = bytesOf(4 * kB, 1);
  REQUIRE(c.write(1, 42, 0, data));
  c.disk(2).chunks[kChunk].blocks.erase(2);
  ask(c, false);
  REQUIRE(done(c));
  CHECK(c.everywhere(42, 0, 4 * kB) == data);
  // Space that is reserved on one member alone is no difference.
  c.disk(3).chunks[kChunk].reserved.insert(9);
  const uint64_t before = c.disk(1).reads;
  ask(c, false);
  REQUIRE(done(c));
  const uint64_t once = c.disk(1).reads;
  CHECK(once > before);
  ask(c, false);
  REQUIRE(done(c));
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
    ask(c, false);
    REQUIRE(done(c));
    const uint64_t once = c.disk(1).reads;
    ask(c, false);
    REQUIRE(done(c));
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
  ask(c, false);
  REQUIRE(done(c));
  CHECK(c.disk(1).reads == reads);
  // One member has lost a chunk, and another keeps a chunk that was removed everywhere else.
  c.disk(2).chunks.erase(ChunkId{43});
  REQUIRE(c.write(1, 44, 0, bytesOf(4 * kB, 3)));
  const auto kept = c.disk(3).chunks[ChunkId{44}];
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 44);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  c.disk(3).chunks[ChunkId{44}] = kept;
  ask(c, false);
  REQUIRE(done(c));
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
    ask(c, deep);
    REQUIRE(done(c));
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
  for (size_t i : {2, 3}) flip(c, i, 42, 3);
  ask(c, true);
  REQUIRE(done(c));
  const auto all = bytesOf(8 * kB, 1);
  for (size_t i : {2, 3}) {
    REQUIRE(c.disk(i).chunks.contains(ChunkId{42}));
    CHECK(std::ranges::equal(c.disk(i).content(ChunkId{42}, 4 * kB, 4 * kB),
                             std::span(all).subspan(4 * kB)));
  }
}

TEST_CASE("a scrub is due after its interval, and a restart does not forget when it was done") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(4 * kB, 1)));
  ask(c, true);
  REQUIRE(done(c));
  const WallNs at = c.osd(1).service.scrub().oldestNs;
  CHECK(at != 0);
  c.kill(1);
  c.restart(1);
  c.waitForMap();
  CHECK(c.osd(1).service.scrub().oldestNs == at);
  CHECK(c.osd(1).service.scrub().groupsLeft == 0);
  // The scrub starts on schedule, without a request.
  flip(c, 2, 42, 1);
  c.run(62min);
  CHECK(c.osd(1).service.scrub().oldestNs > at);
  CHECK(c.everywhere(42, 0, 4 * kB) == bytesOf(4 * kB, 1));
}

TEST_CASE("a clock that was set back keeps no scrub from coming, asked for or at its time") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(4 * kB, 1)));
  auto setClock = [&](Duration offset) {
    c.osd(1).node.reactor().simClock().setWallOffset(offset);
  };
  auto mended = [&] { return c.osd(1).service.scrub().errorsRepaired; };
  setClock(240h);
  ask(c, true);
  REQUIRE(done(c));
  setClock(0h);
  flip(c, 2, 42, 1);
  ask(c, true);
  REQUIRE(done(c));
  CHECK(mended() == 1);
  flip(c, 2, 42, 1);
  c.run(62min);
  CHECK(mended() == 2);
  // The clock goes back between request and scrub. The scrub runs once; it does not repeat until
  // the clock catches up.
  setClock(240h);
  ask(c, true);
  setClock(0h);
  REQUIRE(done(c));
  const uint64_t reads = c.disk(1).reads;
  c.run(10min);
  CHECK(c.disk(1).reads == reads);
}

TEST_CASE("a scrub does not disturb writes to the chunks that it looks at") {
  TestCluster c(3);
  for (uint32_t round = 0; round < 5; ++round) {
    ask(c, true);
    std::vector<TestCluster::Answer> answers;
    for (uint32_t i = 0; i < 40; ++i)
      answers.push_back(
          c.askLater(1, c.writeRequest(40 + i % 4, (i % 5) * kB, bytesOf(2 * kB, round * 50 + i))));
    REQUIRE(c.waitFor(answers));
    for (auto& a : answers) CHECK(**a);
  }
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().errorsFound == 0);
  for (uint64_t chunk = 40; chunk < 44; ++chunk) (void)c.everywhere(chunk, 0, 8 * kB);
}

TEST_CASE("what is damaged is looked at under the lock of its blocks") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  for (size_t i = 1; i <= 3; ++i) {
    flip(c, i, 42, 3);
    c.disk(i).delay = 1ms;
  }
  ask(c, true);
  std::vector<TestCluster::Answer> answers;
  for (uint32_t i = 0; i < 5000; ++i) {
    answers.push_back(c.askLater(1, c.writeRequest(42, (4 + i % 4) * kB, bytesOf(kB, i)), 30s));
    c.run(2ms);
  }
  REQUIRE(c.waitFor(answers));
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().unrepairable == 1);
  for (size_t i = 1; i <= 3; ++i) CHECK(c.disk(i).violations == 0);
}

TEST_CASE("a block that is damaged everywhere keeps no empty member out, and stays lost aloud") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  REQUIRE(c.write(1, 43, 0, bytesOf(8 * kB, 2)));
  c.lose(3);
  for (size_t i = 1; i <= 2; ++i) flip(c, i, 42, 3);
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
  for (size_t i = 1; i <= 2; ++i) flip(c, i, 42, 3);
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
  for (size_t i = 1; i <= 2; ++i) flip(c, i, 42, 3);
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
  for (size_t i = 1; i <= 3; ++i) flip(c, i, 42, 3);
  ask(c, true);
  REQUIRE(done(c));
  c.run(20s);
  flip(c, 3, 42, 3);  // intact again
  c.run(20s);
  REQUIRE(c.osd(1).service.scrub().unrepairable == 1);
  c.setGroup({1, 2, 3});  // all that remains of a brief absence: a new epoch, the same members
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().unrepairable == 0; }, 60s));
  CHECK(c.everywhere(42, 0, 8 * kB) == bytesOf(8 * kB, 1));
}

TEST_CASE("who comes back to a group that took no writes keeps what only the last copy had lost") {
  TestCluster c(3);
  c.mds.map.pools[kPool].minSize = 2;
  c.mds.newEpoch();
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(8 * kB, 1)));
  c.lose(3);
  c.lose(2);
  c.waitForMap();
  flip(c, 1, 42, 3);
  c.restart(2);
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  auto got = c.readUntilDone(42, 0, 8 * kB);
  REQUIRE(got);
  CHECK(got->data == bytesOf(8 * kB, 1));
  CHECK(c.everywhere(42, 0, 8 * kB) == bytesOf(8 * kB, 1));
}

TEST_CASE("who left the group while it is scrubbed has no vote any more") {
  TestCluster c(3);
  c.mds.map.pools[kPool].minSize = 1;
  c.mds.newEpoch();
  c.waitForMap();
  constexpr ChunkId kLast{1000};
  for (uint64_t chunk = 1; chunk <= 300; ++chunk) REQUIRE(c.write(1, chunk, 0, bytesOf(kB, 1)));
  REQUIRE(c.write(1, kLast.value, 0, bytesOf(4 * kB, 1)));
  c.disk(1).delay = 5ms;  // it takes a while to get to the last one
  ask(c, true);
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

TEST_CASE("a full primary does not keep a scrub from ending") {
  TestCluster c(3);
  REQUIRE(c.write(1, 41, 0, bytesOf(kB, 1)));
  c.disk(1).capacityBlocks = c.disk(1).blocks();
  CHECK(c.write(1, 42, 0, bytesOf(kB, 2)).error().code == Errc::kNoSpace);
  ask(c, false);
  CHECK(done(c));
}

TEST_CASE("the group that has waited longest is scrubbed first") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.run(10s);
  // A younger group with a smaller id.
  Pool other = c.mds.map.pools[kPool];
  other.id = PoolId{0};
  c.mds.map.pools[other.id] = other;
  c.mds.newEpoch();
  c.run(3s);
  flip(c, 2, 42, 0);
  SUBCASE("after the interval") {
    c.osd(1).node.reactor().simClock().setWallOffset(2h);
  }
  SUBCASE("after a request") {
    OutMessage m;
    m.body<schema::OsdRequest>().initScrub().setDeep(true);
    (void)c.askLater(1, std::move(m), 10s, schema::Hello::Role::ADMIN);
  }
  auto left = [&](uint64_t groups) {
    return c.world.runUntil([&] { return c.osd(1).service.scrub().groupsLeft == groups; }, 10s);
  };
  REQUIRE(left(2));
  REQUIRE(left(1));
  CHECK(c.osd(1).service.scrub().errorsRepaired == 1);
}

TEST_CASE("a requested scrub survives a crash") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 2)));  // commits chunk 42, so that peering skips it
  ask(c, true);
  c.kill(1);
  c.disk(1).notes = c.disk(1).keptNotes;
  flip(c, 2, 42, 0);
  c.restart(1);
  c.waitForMap();
  REQUIRE(done(c));
  CHECK(c.osd(1).service.scrub().errorsRepaired == 1);
}

TEST_CASE("a scrub that missed a member is repeated once, when the member is back") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  REQUIRE(c.write(1, 43, 0, bytesOf(kB, 2)));
  REQUIRE(c.write(1, 44, 0, bytesOf(kB, 3)));
  flip(c, 3, 42, 0);
  c.lose(3);
  c.waitForMap();
  OutMessage m;
  m.body<schema::OsdRequest>().initScrub().setDeep(true);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::ADMIN));
  REQUIRE(done(c));
  auto rests = [&] {
    const uint64_t reads = c.disk(1).reads;
    c.run(10s);
    return c.disk(1).reads == reads;
  };
  CHECK(rests());
  c.kill(1);
  c.restart(1);
  c.waitForMap();
  c.restart(3);
  REQUIRE(c.waitForCopies(3));
  REQUIRE(done(c));
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 1));
  CHECK(rests());
}
