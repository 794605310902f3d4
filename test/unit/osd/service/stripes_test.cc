// Erasure-coded groups: the results that clients see, and the shards on the disks.
#include <algorithm>

#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/stripes_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

TEST_CASE("the layout of stripes: every block has one place, and every range its rows") {
  for (const ShardLayout l : {ShardLayout{4, 2, 2}, {2, 1, 1}, {3, 2, 16}, {16, 4, 256}}) {
    CAPTURE(l.data);
    CHECK(l.rows() * l.data >= kBlocksPerChunk);
    for (uint32_t block = 0; block < 2000; ++block)
      CHECK(l.blockAt(l.shardOf(block), l.rowOf(block)) == block);
    CHECK(l.rowOf(kBlocksPerChunk - 1) < l.rows());
    for (uint32_t seed = 1; seed < 300; ++seed) {
      const uint32_t from = (seed * 7919) % 900, to = from + 1 + (seed * 104729) % 700;
      ShardSet shards = 0;
      BlockRange hull{UINT32_MAX, 0};
      std::map<uint8_t, BlockRange> rows;
      for (uint32_t b = from; b < to; ++b) {
        const uint8_t s = l.shardOf(b);
        const uint32_t r = l.rowOf(b);
        shards |= ShardSet{1} << s;
        auto [at, isNew] = rows.try_emplace(s, BlockRange{r, r + 1});
        at->second = {std::min(at->second.from, r), std::max(at->second.to, r + 1)};
        hull = {std::min(hull.from, r), std::max(hull.to, r + 1)};
      }
      CHECK(l.shardsOf({from, to}) == shards);
      CHECK(l.rowsOf({from, to}) == hull);
      for (auto [s, r] : rows) CHECK(l.rowsOf({from, to}, s) == r);
      // The pieces cover the range, and no stripe is in two of them.
      uint32_t at = from, stripe = UINT32_MAX;
      for (BlockRange p : l.pieces({from, to}, 1024)) {
        CHECK(p.from == at);
        CHECK(p.to > p.from);
        CHECK(p.from / l.stripe() != stripe);
        CHECK(p.to - p.from <= std::max(1024u, l.stripe()));
        stripe = (p.to - 1) / l.stripe();
        at = p.to;
      }
      CHECK(at == to);
    }
  }
}

TEST_CASE("a slot's head says what it is, and nothing else passes for one") {
  StagedOp op{ChunkVersion{77}, {3, 9}, 0x31, false, 12};
  std::vector<uint8_t> block(kB);
  encodeStaged(op, ChunkId{42}, block);
  auto back = decodeStaged(block, ChunkId{42}, 12);
  REQUIRE(back);
  CHECK(*back == op);
  CHECK(op.slotBlocks() == 7);
  CHECK_FALSE(decodeStaged(block, ChunkId{43}, 12));
  CHECK_FALSE(decodeStaged(block, ChunkId{42}, 13));
  block[9] ^= 1;
  CHECK_FALSE(decodeStaged(block, ChunkId{42}, 12));
}

TEST_CASE("stripes: bytes come back, and every shard holds its part") {
  for (const auto stripes : {kSix, TestCluster::Stripes{2, 1, 1}, TestCluster::Stripes{8, 3, 1},
                             TestCluster::Stripes{3, 2, 4}}) {
    CAPTURE(stripes.data);
    TestCluster c(stripes);
    Model m(c, 42, 96);
    m.write(0, 64 * kB, 1);            // whole stripes
    m.write(5 * kB, kB, 2);            // one block
    m.write(7 * kB + 100, 300, 3);     // bytes of one
    m.write(20 * kB - 7, 3 * kB, 4);   // over units, unaligned
    m.write(62 * kB + 1, 20 * kB, 5);  // over data and a hole
    m.check();
    m.zero(10 * kB + 5, 30 * kB);
    m.zero(80 * kB, 3);
    m.write(12 * kB, 100, 6);
    m.check();
    c.run(1s);
    checkWords(c, 42, 96);
    // A small read asks one shard, and no other disk.
    std::vector<uint64_t> reads;
    for (size_t i = 1; i <= layoutOf(c).shards(); ++i) reads.push_back(c.disk(i).reads);
    REQUIRE(c.read(1, 42, 5 * kB, kB));
    uint64_t asked = 0;
    for (size_t i = 1; i <= layoutOf(c).shards(); ++i) asked += c.disk(i).reads - reads[i - 1];
    CHECK(asked == 1);
  }
}

TEST_CASE("stripes: a clone reads as its source, and shares its blocks") {
  for (const auto stripes : {kSix, TestCluster::Stripes{3, 2, 4}}) {
    CAPTURE(stripes.data);
    TestCluster c(stripes);
    Model from(c, 42, 96), to(c, 43, 96);
    from.write(0, 90 * kB, 1);
    from.zero(30 * kB, 20 * kB);
    to.write(3 * kB, 80 * kB, 2);
    auto clone = [&](uint32_t at, uint32_t length) {
      std::copy_n(from.bytes.begin() + at, length, to.bytes.begin() + at);
      auto done = c.clone(1, 42, at, 43, at, length);
      REQUIRE_MESSAGE(done, done.error().text());
    };
    clone(0, 96 * kB);
    to.check();
    from.write(17 * kB, 2 * kB, 3);  // neither changes the other
    to.write(60 * kB + 5, 1000, 4);
    from.check();
    to.check();
    clone(5 * kB, 41 * kB);  // edges within stripes
    to.check();
    c.run(1s);
    checkWords(c, 42, 96);
    checkWords(c, 43, 96);
    CHECK(c.clone(1, 42, 0, 43, kB, kB).error().code == Errc::kNotSupported);
    CHECK(c.clone(1, 44, 0, 43, 0, 8 * kB).error().code == Errc::kStale);
    // A member that is away meanwhile gets the change when it returns.
    const size_t last = layoutOf(c).shards();
    c.lose(2);
    c.lose(last);
    c.waitForMap();
    from.write(8 * kB, 32 * kB, 5);
    std::copy_n(from.bytes.begin(), 96 * kB, to.bytes.begin());
    auto done = c.clone(c.primary(), 42, 0, 43, 0, 96 * kB);
    REQUIRE_MESSAGE(done, done.error().text());
    c.restart(2);
    c.restart(last);
    REQUIRE(c.waitForCopies(last));
    to.check();
    c.run(1s);
    checkWords(c, 43, 96);
  }
}

TEST_CASE("stripes: what was zeroed is a hole, and SEEK_DATA finds what is not") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  m.zero(8 * kB, 24 * kB);
  m.zero(41 * kB, 2 * kB);
  OutMessage q = c.request();
  auto e = q.body<schema::OsdRequest>().initExtents();
  e.setChunk(42);
  e.setOffset(kB);
  auto answer = c.ask(1, std::move(q));
  REQUIRE(answer);
  std::vector<std::pair<uint32_t, uint32_t>> found;
  for (auto d : answer->body<schema::OsdReply>().getExtents().getData())
    found.emplace_back(d.getOffset() / kB, d.getLength() / kB);
  CHECK(found == std::vector<std::pair<uint32_t, uint32_t>>{{1, 7}, {32, 9}, {43, 21}});
  CHECK(answer->body<schema::OsdReply>().getExtents().getEnd() == kChunkSize);
  c.run(1s);
  checkWords(c, 42, 16);
  m.zero(0, 64 * kB);
  rest(c);
  for (size_t i = 1; i <= 6; ++i) CHECK(c.disk(i).blocks() == 0);
}

TEST_CASE("stripes: a chunk that is removed just after a write does not read as zeros") {
  TestCluster c(kSix);
  REQUIRE(c.write(1, 42, 2 * kB, bytesOf(100, 1)));
  OutMessage remove = c.request();
  remove.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 42);
  REQUIRE(c.ask(1, std::move(remove), schema::Hello::Role::MDS));
  auto isStale = [&](OutMessage m) {
    m.body<schema::OsdRequest>().setWritten(true);
    auto answer = c.ask(1, std::move(m));
    return !answer && answer.error().code == Errc::kStale;
  };
  CHECK(isStale(c.readRequest(42, 2 * kB, kB)));
  OutMessage extents = c.request();
  extents.body<schema::OsdRequest>().initExtents().setChunk(42);
  CHECK(isStale(std::move(extents)));
}

TEST_CASE("stripes: what was written and is on no shard any more is not made anew") {
  TestCluster c(kSix);
  auto ofWritten = [&](OutMessage m) {
    m.body<schema::OsdRequest>().setWritten(true);
    return c.ask(1, std::move(m));
  };
  // Write one unit that the primary does not hold. The next change arrives before it is applied.
  for (size_t i = 2; i <= 6; ++i) c.disk(i).delay = 20ms;
  REQUIRE(c.write(1, 42, 2 * kB, bytesOf(100, 1)));
  CHECK(ofWritten(c.readRequest(42, 64 * kB, kB)));
  CHECK(ofWritten(c.writeRequest(42, 18 * kB, bytesOf(100, 2))));
  rest(c);
  REQUIRE_FALSE(c.disk(1).chunks.contains(inStore(kChunk, 0)));
  CHECK(ofWritten(c.readRequest(42, 64 * kB, kB)));
  CHECK(ofWritten(c.writeRequest(42, 34 * kB, bytesOf(100, 3))));
  rest(c);
  for (size_t i = 1; i <= 6; ++i) c.disk(i).chunks.clear();
  auto zero = c.request();
  auto z = zero.body<schema::OsdRequest>().initZero();
  z.setChunk(42);
  z.setLength(100);
  auto extents = c.request();
  extents.body<schema::OsdRequest>().initExtents().setChunk(42);
  CHECK(ofWritten(c.writeRequest(42, 0, bytesOf(100, 4))).error().code == Errc::kStale);
  CHECK(ofWritten(std::move(zero)).error().code == Errc::kStale);
  CHECK(ofWritten(std::move(extents)).error().code == Errc::kStale);
  CHECK(ofWritten(c.readRequest(42, 0, kB)).error().code == Errc::kStale);
  for (size_t i = 1; i <= 6; ++i) CHECK(c.disk(i).chunks.empty());
  CHECK(c.write(1, 42, 0, bytesOf(100, 4)));
}

TEST_CASE("stripes: a full member refuses, and nothing has changed") {
  TestCluster c(kSix);
  Model m(c, 42, 32);
  m.write(0, 32 * kB, 1);
  rest(c);
  c.disk(4).capacityBlocks = c.disk(4).blocks();
  auto refused = c.write(1, 42, 0, bytesOf(32 * kB, 2));
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Errc::kNoSpace);
  m.check();
  c.run(1s);
  checkWords(c, 42, 8);
  c.disk(4).capacityBlocks = UINT64_MAX;
  m.write(0, 32 * kB, 3);
  m.check();
  CHECK(c.group().osds.size() == 6);
}

namespace {

// Leaves each member only its reserve.
void fillUp(TestCluster& c) {
  rest(c);
  for (size_t i = 1; i <= layoutOf(c).shards(); ++i) {
    c.disk(i).capacityBlocks = 0;
    c.disk(i).reserveBlocks = c.disk(i).blocks() + 64;
  }
}

}  // namespace

TEST_CASE("stripes: zeroing frees space on full members") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  fillUp(c);
  m.zero(8 * kB, 16 * kB);           // whole stripes
  m.zero(35 * kB + 9, 29 * kB - 9);  // from the middle of a block
  m.check();
  checkWords(c, 42, 16);
  CHECK(c.disk(1).blocks() == 6);
  CHECK(c.disk(4).blocks() == 4);
}

TEST_CASE("stripes: full members take overwrites, but no change that needs more space") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 32 * kB, 1);
  REQUIRE(c.allocate(1, 42, 32 * kB, 8 * kB));
  REQUIRE(c.clone(1, 42, 16 * kB, 43, 16 * kB, 8 * kB));
  fillUp(c);
  auto refused = [&](uint32_t block) {
    auto done = c.write(1, 42, block * kB, bytesOf(kB, 9));
    return !done && done.error().code == Errc::kNoSpace;
  };
  for (uint32_t seed : {2, 3, 4}) m.write(0, kB, seed);  // the row is shared with its last slot
  CHECK(refused(40));                                    // a hole, although a slot is left
  CHECK(refused(16));                                    // shared with the clone
  m.write(0, 16 * kB, 5);
  m.write(32 * kB, 3 * kB, 6);  // reserved space
  m.check();
  checkWords(c, 42, 16);
  CHECK(c.group().osds.size() == 6);
}

TEST_CASE("stripes: a refused write does not keep the slots of an earlier primary") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 2 * kB, 1);  // in a larger slot than the refused write will take
  c.run(100ms);
  // A fill has no slot, and tells the members that the first write is committed.
  REQUIRE(c.write(1, 43, 0, bytesOf(256 * kB, 2)));
  c.run(100ms);
  c.kill(1);
  c.restart(1);
  REQUIRE(c.readUntilDone(42, 0, kB));
  for (size_t i = 1; i <= 6; ++i) c.disk(i).capacityBlocks = 0;
  REQUIRE(c.writeUntilDone(42, 32 * kB, bytesOf(kB, 9)).error().code == Errc::kNoSpace);
  c.run(30s);
  checkWords(c, 42, 16);
}

TEST_CASE("a write to a pool that the primary has not heard of is stored as stripes") {
  TestCluster c(TestCluster::Stripes{2, 1, 4});
  Pool added = c.mds.map.pools[kPool];
  added.id = PoolId{2};
  c.mds.newEpoch();
  c.epoch = added.pgs[0].epoch = c.mds.map.epoch;
  c.mds.map.pools[added.id] = added;
  const auto data = bytesOf(8 * kB, 1);
  OutMessage write = c.writeRequest(42, 0, data);
  write.body<schema::OsdRequest>().setPool(added.id.value);
  REQUIRE(c.ask(1, std::move(write)));
  checkWords(c, 42, 4);
  CHECK(shard(c, 2, 42, 4) == std::vector(data.begin() + 4 * kB, data.end()));
}
