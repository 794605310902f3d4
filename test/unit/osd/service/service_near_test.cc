#include <algorithm>

#include <doctest/doctest.h>

#include "common/crc/crc32c.h"
#include "test/unit/osd/service/cluster.h"

using namespace cairn;
using namespace cairn::osd::test;

namespace {

// A read of the first block that proposes osd.2.
OutMessage nearRequest(TestCluster& c) {
  OutMessage m = c.readRequest(42, 0, kB);
  m.body<schema::OsdRequest>().setWritten(true);
  m.body<schema::OsdRequest>().getRead().setNear(2);
  return m;
}

Errc codeOfNear(const Result<InMessage>& reply) {
  return reply ? Errc::kOk : reply.error().code;
}

}  // namespace

TEST_CASE("near reads: a referral waits for a write in flight, and reads no data") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.disk(3).delay = 500ms;
  const auto data = bytesOf(kB, 2);
  const auto write = c.askLater(1, c.writeRequest(42, 0, data));
  c.run(100ms);
  const uint64_t reads = c.disk(1).reads;
  const auto read = c.askLater(1, nearRequest(c));
  c.run(100ms);
  CHECK_FALSE(read->has_value());
  REQUIRE(c.waitFor({write, read}));
  const auto referral = (*read)->value().body<schema::OsdReply>().getReferral();
  CHECK(blockCrcsMatch(0, data, {referral.getCrcs().begin(), referral.getCrcs().size()}));
  CHECK(c.disk(1).reads == reads);

  const auto copy = c.ask(2, c.readCopyRequest(42, 0, kB));
  REQUIRE(copy);
  CHECK(copy->body<schema::OsdReply>().getRead().getVersion() == referral.getVersion());
  CHECK(std::ranges::equal(copy->payload().bytes(), data));
}

TEST_CASE("near reads: no referral to a member that was dropped, and no data from a joiner") {
  TestCluster c(3);
  REQUIRE(c.allocate(1, 42, 0, kB));  // so that the write proceeds without a full member
  c.mds.mutedOsds[OsdId{2}] = true;
  c.disk(2).failMutations = Error(Errc::kNoSpace, "full");
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 2)));
  CHECK(codeOfNear(c.ask(1, nearRequest(c))) == Errc::kStaleEpoch);

  c.mds.mutedOsds.clear();
  c.waitForMap();
  REQUIRE(c.group().joining == std::vector{OsdId{2}});
  c.epoch = c.group().epoch;
  CHECK(codeOfNear(c.ask(1, nearRequest(c))) == Errc::kInvalid);
  CHECK(codeOfNear(c.ask(2, c.readCopyRequest(42, 0, kB))) == Errc::kInvalid);
}

TEST_CASE("near reads: a chunk that the primary lacks is restored, or reported") {
  TestCluster c(2);
  CHECK(codeOfNear(c.ask(1, nearRequest(c))) == Errc::kStale);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.disk(1).chunks.clear();
  const auto reply = c.ask(1, nearRequest(c));
  REQUIRE(reply);
  CHECK(std::ranges::equal(reply->payload().bytes(), bytesOf(kB, 1)));
}

TEST_CASE("near reads: the primary repairs the damage that a client has met on a member") {
  TestCluster c(2);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.run(3s);  // a new primary asks for damage in any case
  c.disk(2).chunks.at(kChunk).blocks.at(0).bytes[7] ^= 1;
  CHECK(codeOfNear(c.ask(2, c.readCopyRequest(42, 0, kB))) == Errc::kCorrupt);
  OutMessage again = c.readRequest(42, 0, kB);
  again.body<schema::OsdRequest>().getRead().setNearDamaged(true);
  REQUIRE(c.ask(1, std::move(again)));
  c.run(2s);
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 1));
}

TEST_CASE("near reads: a shard is not served as a copy") {
  TestCluster c(TestCluster::Stripes{2, 1, 1});
  REQUIRE(c.write(1, 42, 0, bytesOf(2 * kB, 1)));
  CHECK(codeOfNear(c.ask(1, nearRequest(c))) == Errc::kInvalid);
  CHECK(codeOfNear(c.ask(2, c.readCopyRequest(42, 0, kB))) == Errc::kInvalid);
}
