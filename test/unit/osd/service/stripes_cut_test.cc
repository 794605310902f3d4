// Erasure-coded groups whose primary cannot reach a member that stays in sync.
#include "test/unit/osd/service/stripes_harness.h"

namespace cairn::osd::test::stripes_cut_test {

template <class Work>
int64_t millisecondsOf(TestCluster& c, Work work) {
  const TimePoint start = c.world.now();
  work();
  return (c.world.now() - start) / 1ms;
}

TEST_CASE("cut link: only the first request waits for the member") {
  TestCluster c(kSix);
  Model m(c, 42, 8), small(c, 43, 8);
  m.write(0, 8 * kB, 1);
  small.write(2 * kB, kB, 2);  // the primary gets no shard of this chunk
  rest(c);
  const auto readUnitOfOsd4 = [&] {
    const auto got = c.read(1, 42, 6 * kB, kB);
    REQUIRE(got);
    CHECK(std::ranges::equal(got->data, std::span(m.bytes).subspan(6 * kB, kB)));
  };
  c.world.network().cut("osd1", "osd4");
  readUnitOfOsd4();
  SUBCASE("a read of its unit") {
    CHECK(millisecondsOf(c, readUnitOfOsd4) < 100);
  }
  SUBCASE("a read of a stripe") {
    CHECK(millisecondsOf(c, [&] { m.check(); }) < 100);
  }
  SUBCASE("a write to another unit") {
    CHECK(millisecondsOf(c, [&] { m.write(10, kB, 3); }) < 100);
  }
  SUBCASE("a read of a hole, which must check that the chunk exists") {
    OutMessage q = c.readRequest(43, 0, kB);
    q.body<schema::OsdRequest>().setWritten(true);
    CHECK(millisecondsOf(c, [&] { CHECK(c.ask(1, std::move(q))); }) < 100);
  }
  CHECK(c.group().osds.size() == 6);

  c.world.network().healAll();
  for (int i = 0; i < 3; ++i) {
    readUnitOfOsd4();
    c.run(1s);
  }
  const uint64_t theirs = c.disk(4).reads, parity = c.disk(5).reads;
  readUnitOfOsd4();
  CHECK(c.disk(4).reads == theirs + 1);
  CHECK(c.disk(5).reads == parity);
  checkWords(c, 42, 2);
}

TEST_CASE("cut link: after it heals, a read that cannot be decoded asks the member at once") {
  TestCluster c(TestCluster::Stripes{2, 1, 2});
  Model m(c, 42, 4);
  m.write(0, 4 * kB, 1);
  rest(c);
  c.world.network().cut("osd1", "osd2");
  m.check();
  c.world.network().healAll();
  c.disk(3).chunks.at(inStore(kChunk, 2)).blocks.at(0).bytes[0] ^= 1;
  CHECK(c.read(1, 42, 2 * kB, kB));
}

TEST_CASE("cut link: the removal of slots holds up no write") {
  TestCluster c(TestCluster::Stripes{5, 1, 2});  // a small write concerns only osd.1 and osd.6
  Model m(c, 42, 10);
  m.write(0, 10 * kB, 1);
  rest(c);
  c.world.network().cut("osd1", "osd4");
  m.write(0, kB, 1);
  c.run(6s);
  for (uint32_t i = 0; i < 8; ++i) {
    CHECK(millisecondsOf(c, [&] { m.write(0, kB, 2 + i); }) < 100);
    c.run(2300ms);
  }
  CHECK(c.group().osds.size() == 6);
  c.world.network().healAll();
  c.run(5s);
  CHECK_FALSE(c.disk(6).chunks.contains(inStore(staged(kChunk), 5)));
  checkWords(c, 42, 2);
  m.check();
}

TEST_CASE("cut link: a shard moves without its old holder") {
  TestCluster c(TestCluster::Stripes{2, 2, 2});
  c.mds.map.pools[kPool].ecParity = 1;  // osd.4 is spare
  c.mds.map.pools[kPool].pgs[0].shards[OsdId{4}] = 1;
  c.setGroup({1, 2, 3});
  c.waitForMap();
  constexpr uint32_t kChunks = 60;
  for (uint32_t chunk = 1; chunk <= kChunks; ++chunk) Model(c, chunk, 4).write(0, 4 * kB, chunk);
  rest(c);
  c.world.network().cut("osd1", "osd2");
  c.mds.target = {OsdId{1}, OsdId{4}, OsdId{3}};
  c.mds.newEpoch();
  SUBCASE("it does not wait for a timeout per chunk") {}
  SUBCASE("it waits for a row that only the old holder has") {
    c.disk(3).chunks.at(inStore(kChunk, 2)).blocks.at(0).bytes[0] ^= 1;
    CHECK_FALSE(c.waitForCopies(3, 30s));
    c.world.network().healAll();
  }
  REQUIRE(c.waitForCopies(3, 10s));
  CHECK(c.group().osds == c.mds.target);
  for (uint32_t chunk = 1; chunk <= kChunks; ++chunk)
    CHECK(shard(c, 4, chunk, 2) == shard(c, 2, chunk, 2));
}

}  // namespace cairn::osd::test::stripes_cut_test
