// Erasure-coded groups with damaged, forged and missing shards: reads, scrubs and their reports.
#include <algorithm>

#include <doctest/doctest.h>

#include "common/crc/crc32c.h"
#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/stripes_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

// Stores wrong bytes with a matching checksum.
void forge(TestCluster& c, size_t osd, uint64_t chunk, uint32_t row) {
  auto& block =
      c.disk(osd).chunks.at(inStore(ChunkId{chunk}, static_cast<uint8_t>(osd - 1))).blocks.at(row);
  block.bytes[7] ^= 1;
  block.crc = crc32c(block.bytes);
}

ScrubProgress scrubAll(TestCluster& c) {
  OutMessage m;
  m.body<schema::OsdRequest>().initScrub().setDeep(true);
  REQUIRE(c.ask(c.primary(), std::move(m), schema::Hello::Role::ADMIN));
  auto& service = c.osd(c.primary()).service;
  REQUIRE(c.world.runUntil([&] { return service.scrub().groupsLeft == 0; }, 60s));
  return service.scrub();
}

}  // namespace

TEST_CASE("stripes: damaged blocks are decoded, answered, and written anew") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  c.run(1s);
  auto damage = [&](size_t osd, uint32_t row) {
    c.disk(osd)
        .chunks.at(inStore(ChunkId{42}, static_cast<uint8_t>(osd - 1)))
        .blocks.at(row)
        .bytes[9] ^= 1;
  };
  damage(1, 0);  // the primary's own
  damage(2, 3);
  damage(5, 3);
  damage(3, 7);
  m.check();
  damage(2, 5);
  m.write(11 * kB, kB, 2);
  m.check();
  c.run(1s);
  checkWords(c, 42, 16);
  for (size_t osd : {1, 2, 4}) damage(osd, 9);
  auto lost = c.read(1, 42, 32 * kB, 2 * kB);
  REQUIRE_FALSE(lost);
  CHECK(lost.error().code == Errc::kCorrupt);
  CHECK(c.read(1, 42, 0, 16 * kB));
}

TEST_CASE("stripes: damaged blocks are decoded even if their repair is refused") {
  for (Errc why : {Errc::kNoSpace, Errc::kQuota, Errc::kReadOnly, Errc::kIo}) {
    CAPTURE(why);
    TestCluster c(kSix);
    Model m(c, 42, 64);
    m.write(0, 56 * kB, 1);
    rest(c);
    auto damage = [&](uint8_t shard, uint32_t row) {
      c.disk(shard + 1).chunks.at(inStore(kChunk, shard)).blocks.at(row).bytes[9] ^= 1;
      c.disk(shard + 1).failMutations = Error(why, "refused");
    };
    // More shards than there is parity, but each in another row.
    for (uint8_t shard : {1, 2, 3}) damage(shard, shard);
    auto got = c.read(1, 42, 0, 64 * kB);
    REQUIRE(got);
    CHECK(got->data == m.bytes);
    if (why == Errc::kNoSpace) {
      for (uint8_t shard : {1, 2, 3}) damage(shard, 9);
      CHECK(c.read(1, 42, 0, 64 * kB).error().code == Errc::kCorrupt);
    }
    CHECK(c.osd(1).storeErrors.empty());
  }
}

TEST_CASE("stripes: a member's unreadable store is not taken for the primary's") {
  TestCluster c(kSix);
  Model(c, 42, 64).write(0, 64 * kB, 1);
  rest(c);
  c.disk(2).failExtents = Error(Errc::kNoSpace, "the metadata cannot be written");
  OutMessage request = c.request();
  request.body<schema::OsdRequest>().initExtents().setChunk(42);
  CHECK(c.ask(1, std::move(request)).error().code == Errc::kUnavailable);
  CHECK(c.osd(1).storeErrors.empty());
  CHECK(c.osd(2).storeErrors.size() == 1);
}

TEST_CASE("stripes: who comes back to a group that took no writes brings a lost row back") {
  TestCluster c({4, 2, 2, 5});
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  rest(c);
  c.lose(6);
  c.lose(5);
  c.waitForMap();
  c.disk(2).chunks.at(inStore(kChunk, 1)).blocks.at(3).bytes[9] ^= 1;
  c.restart(5);
  c.restart(6);
  REQUIRE(c.waitForCopies(6));
  m.check();
  checkWords(c, 42, 16);
}

// The slot belongs to a change that other members know to be long committed.
TEST_CASE("stripes: a slot that is left and cannot be read keeps nobody from taking over") {
  TestCluster c(kSix);
  Model m(c, 42, 16);
  m.write(0, 16 * kB, 1);
  rest(c);
  REQUIRE(c.waitFor({c.askLater(1, c.writeRequest(42, 0, bytesOf(kB, 2))),
                     c.askLater(1, c.writeRequest(42, 8 * kB, bytesOf(kB, 3)))}));
  std::ranges::copy(bytesOf(kB, 2), m.bytes.begin());
  std::ranges::copy(bytesOf(kB, 3), m.bytes.begin() + 8 * kB);
  c.run(20ms);
  auto& slots = c.disk(5).chunks.at(inStore(staged(kChunk), 4)).blocks;
  REQUIRE(slots.contains(514));  // the second of two blocks
  slots.at(514).bytes[9] ^= 1;
  c.lose(2);
  m.write(0, kB, 4);
  c.lose(1);
  m.check();
}

TEST_CASE("stripes: a clone of damaged blocks has them as they were") {
  TestCluster c(kSix);
  Model from(c, 42, 64), to(c, 43, 64);
  from.write(0, 64 * kB, 1);
  c.run(1s);
  // At an edge, which is copied, and in a whole stripe.
  for (uint32_t row : {0u, 4u})
    c.disk(2).chunks.at(inStore(kChunk, 1)).blocks.at(row).bytes[9] ^= 1;
  auto done = c.clone(1, 42, kB, 43, kB, 62 * kB);
  REQUIRE_MESSAGE(done, done.error().text());
  std::copy_n(from.bytes.begin() + kB, 62 * kB, to.bytes.begin() + kB);
  to.check();
  from.check();
}

TEST_CASE("stripes: a deep scrub mends what is damaged, and what is wrong with a right checksum") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  c.run(1s);
  c.disk(3).chunks.at(inStore(ChunkId{42}, 2)).blocks.at(4).bytes[9] ^= 1;
  c.disk(6).chunks.at(inStore(ChunkId{42}, 5)).blocks.at(4).bytes[9] ^= 1;
  forge(c, 2, 42, 6);
  forge(c, 5, 42, 9);
  Model gone(c, 43, 64);
  gone.write(0, 64 * kB, 2);
  c.run(1s);
  c.disk(4).chunks.erase(inStore(ChunkId{43}, 3));  // as if it had never been there
  CHECK(scrubAll(c).unrepairable == 0);
  checkWords(c, 42, 16);
  checkWords(c, 43, 16);
  m.check();
  gone.check();
}

TEST_CASE("stripes: nobody is called wrong while somebody cannot be asked") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  c.run(1s);
  forge(c, 2, 42, 6);
  const auto good = shard(c, 5, 42, 16);
  c.kill(6);  // the map does not say so yet
  OutMessage q;
  q.body<schema::OsdRequest>().initScrub().setDeep(true);
  REQUIRE(c.ask(1, std::move(q), schema::Hello::Role::ADMIN));
  c.run(20s);
  CHECK(shard(c, 5, 42, 16) == good);
  c.restart(6);
  REQUIRE(c.waitForCopies(6));
  CHECK(c.world.runUntil([&] { return c.osd(1).service.scrub().groupsLeft == 0; }, 60s));
  checkWords(c, 42, 16);
  m.check();
}

TEST_CASE("stripes: what no scrub can mend is said by its blocks") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  c.run(1s);
  for (uint8_t s : {0, 1, 4})
    c.disk(s + 1u).chunks.at(inStore(ChunkId{42}, s)).blocks.at(5).bytes[1] ^= 1;
  CHECK(scrubAll(c).unrepairable == 1);
  OutMessage q;
  q.body<schema::OsdRequest>().initDamaged().setLimit(10);
  auto answer = c.ask(c.primary(), std::move(q), schema::Hello::Role::ADMIN);
  REQUIRE(answer);
  auto chunks = answer->body<schema::OsdReply>().getDamaged().getChunks();
  REQUIRE(chunks.size() == 1);
  CHECK(chunks[0].getChunk() == 42);
  // Row 5 is the second of stripe 2: blocks 17 and 19 lie on shards 0 and 1.
  REQUIRE(chunks[0].getRanges().size() == 2);
  CHECK(chunks[0].getRanges()[0].getOffset() == 17 * kB);
  CHECK(chunks[0].getRanges()[1].getOffset() == 19 * kB);
  CHECK(chunks[0].getRanges()[1].getLength() == kB);
  m.write(16 * kB, 8 * kB, 2);
  CHECK(scrubAll(c).unrepairable == 0);
  m.check();
}

TEST_CASE("stripes: a row that cannot be made any more keeps no empty member out") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  rest(c);
  for (uint8_t s : {0, 1, 4})
    c.disk(s + 1u).chunks.at(inStore(ChunkId{42}, s)).blocks.at(5).bytes[1] ^= 1;
  c.lose(6);
  c.disk(6).chunks.clear();
  c.disk(6).groups.clear();
  c.disk(6).removals.clear();
  c.waitForMap();
  c.restart(6);
  REQUIRE(c.waitForCopies(6));
  CHECK(c.read(c.primary(), 42, 17 * kB, kB).error().code == Errc::kCorrupt);
  auto others = c.readUntilDone(42, 0, 16 * kB);
  REQUIRE(others);
  CHECK(std::equal(others->data.begin(), others->data.end(), m.bytes.begin()));
  m.write(16 * kB, 8 * kB, 2);
  m.check();
  checkWords(c, 42, 16);
}

TEST_CASE("stripes: a lost first row of a clone keeps no empty member out") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  REQUIRE(c.clone(c.primary(), 42, 0, 43, 0, kChunkSize));
  rest(c);
  for (uint64_t chunk : {42, 43})
    for (uint8_t s : {0, 1, 4})
      c.disk(s + 1u).chunks.at(inStore(ChunkId{chunk}, s)).blocks.at(0).bytes[1] ^= 1;
  c.lose(6);
  c.disk(6).chunks.clear();
  c.disk(6).groups.clear();
  c.disk(6).removals.clear();
  c.waitForMap();
  c.restart(6);
  REQUIRE(c.waitForCopies(6));
  for (uint64_t chunk : {42, 43}) {
    CHECK(c.read(c.primary(), chunk, 0, kB).error().code == Errc::kCorrupt);
    auto others = c.readUntilDone(chunk, 16 * kB, 48 * kB);
    REQUIRE(others);
    CHECK(std::equal(others->data.begin(), others->data.end(), m.bytes.begin() + 16 * kB));
  }
}

TEST_CASE("stripes: data is found where its shard is away and the parity of it is zero") {
  TestCluster c({2, 1, 1});
  const auto block = bytesOf(kB, 3);
  auto twice = block;
  twice.insert(twice.end(), block.begin(), block.end());
  REQUIRE(c.write(1, 42, 0, twice));
  c.lose(1);
  c.waitForMap();
  OutMessage q = c.request();
  q.body<schema::OsdRequest>().initExtents().setChunk(42);
  auto answer = c.ask(c.primary(), std::move(q));
  REQUIRE(answer);
  auto found = answer->body<schema::OsdReply>().getExtents().getData();
  REQUIRE(found.size() == 1);
  CHECK(found[0].getOffset() == 0);
  CHECK(found[0].getLength() == 2 * kB);
  CHECK(c.readUntilDone(42, 0, 2 * kB)->data == twice);
}
