// The disk reads that scrubs and rebuilds need for a small chunk. Each costs a hard disk a seek.
#include "test/unit/osd/service/scrubbing.h"
#include "test/unit/osd/service/stripes_harness.h"

namespace cairn::osd::test {
namespace {

uint64_t takeDataReads(TestCluster& c) {
  uint64_t reads = 0;
  for (OsdId id : c.group().osds) reads += std::exchange(c.disk(id.value).dataReads, 0);
  return reads;
}

uint64_t readsOfScrub(TestCluster& c) {
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 1)));
  c.run(3s);
  takeDataReads(c);
  startScrubs(c, true);
  REQUIRE(scrubsEnd(c));
  return takeDataReads(c);
}

TEST_CASE("small chunks: a deep scrub reads each copy once") {
  TestCluster c(3);
  CHECK(readsOfScrub(c) == 3);
}

TEST_CASE("small chunks: a deep scrub reads each shard that has data once") {
  TestCluster c(kSix);
  CHECK(readsOfScrub(c) == 3);
}

TEST_CASE("small chunks: a rebuild reads each shard that it needs once") {
  // osd.2 has an empty data shard, which is decoded from shard 0 and parity. osd.6 has parity.
  for (const auto& [osd, reads] : {std::pair(2u, 2u), std::pair(6u, 1u)}) {
    TestCluster c(kSix);
    c.lose(osd);
    REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 1)));
    rest(c);
    takeDataReads(c);
    c.restart(osd);
    REQUIRE(c.waitForCopies(6));
    CHECK(takeDataReads(c) == reads);
    checkWords(c, 42, 1);
  }
}

}  // namespace
}  // namespace cairn::osd::test
