// Lost blocks are recovered from OSDs that hold older data of the group, and never wrongly.
#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/stripes_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

constexpr uint32_t kRow = 3;

// A group on all OSDs but the last, with data. Its last member is lost, the block kRow is damaged
// on osd.1, and the group is then rebuilt on the spare OSD, which becomes the primary.
struct Rebuilt {
  // Two copies on osd.1 and osd.2, or 2+1 shards on osd.1 to osd.3.
  explicit Rebuilt(bool striped)
      : cluster(striped ? std::make_unique<TestCluster>(TestCluster::Stripes{2, 2, 2})
                        : std::make_unique<TestCluster>(3)),
        c(*cluster),
        model(c, kChunk.value, 16),
        away(striped ? 3 : 2),
        damaged(striped ? 5 : kRow) {
    Pool& pool = c.mds.map.pools[kPool];
    if (striped) {
      pool.ecParity = 1;
      pool.pgs[0].shards[OsdId{4}] = 2;
      c.setGroup({1, 2, 3});
    } else {
      pool.replicas = 2;
      pool.minSize = 1;
      c.setGroup({1, 2});
    }
    c.waitForMap();
    model.write(0, 16 * kB, 1);
    c.run(3s);
    c.lose(away);
  }

  void rebuild() {
    c.run(3s);  // a change of a stripe is applied after its reply
    c.disk(1).chunks.at(kChunk).blocks.at(kRow).bytes[9] ^= 1;
    c.mds.target.pop_back();
    c.mds.target.insert(c.mds.target.begin(), OsdId{away + 1});
    c.mds.newEpoch();
    REQUIRE(c.waitForCopies(away));
    REQUIRE(losses(1));
    CHECK(c.readUntilDone(kChunk.value, damaged * kB, kB).error().code == Errc::kCorrupt);
  }

  bool losses(uint64_t count) {
    return c.world.runUntil(
        [&] { return c.osd(c.primary()).service.scrub().unrepairable == count; }, 60s);
  }
  bool dropped() {
    return c.world.runUntil([&] { return c.disk(away).blocks() == 0; }, 60s);
  }

  std::unique_ptr<TestCluster> cluster;
  TestCluster& c;
  Model model;
  const uint32_t away;
  const uint32_t damaged;  // the block of the chunk that is stored in row kRow of osd.1
};

}  // namespace

TEST_CASE("salvage: a former member's data repairs a lost block, and is deleted only then") {
  for (bool striped : {false, true}) {
    CAPTURE(striped);
    Rebuilt r(striped);
    r.model.write(0, kB, 2);  // the former member's chunk is stale, but not in the damaged row
    r.rebuild();
    r.c.restart(r.away);
    REQUIRE(r.losses(0));
    r.model.check();
    CHECK(r.dropped());
    r.c.lose(1);  // the rebuilt member was repaired too
    r.model.check();
  }
}

TEST_CASE("salvage: an OSD that rejoins repairs a block that the new primary never had") {
  for (bool striped : {false, true}) {
    CAPTURE(striped);
    Rebuilt r(striped);
    r.model.write(kB, kB, 2);
    r.rebuild();
    r.c.mds.target.front() = OsdId{r.away};
    r.c.restart(r.away);
    REQUIRE(r.c.world.runUntil([&] { return r.c.primary() == r.away; }, 60s));
    r.model.check();
  }
}

TEST_CASE("salvage: a stale block is not used, and is kept until the loss is overwritten") {
  for (bool striped : {false, true}) {
    CAPTURE(striped);
    Rebuilt r(striped);
    r.model.write(r.damaged * kB, kB, 2);
    r.rebuild();
    r.c.restart(r.away);
    CHECK_FALSE(r.dropped());
    CHECK(r.c.osd(r.away).service.scrub().kept.size() == 1);
    CHECK(r.c.readUntilDone(kChunk.value, r.damaged * kB, kB).error().code == Errc::kCorrupt);
    r.model.write(0, 16 * kB, 3);
    CHECK(r.c.world.runUntil([&] { return r.c.osd(r.away).service.scrub().kept.empty(); }, 60s));
    CHECK(r.dropped());
    r.model.check();
  }
}

TEST_CASE("salvage: a former member repairs the only copy, without a client's read") {
  Rebuilt r(false);
  r.c.disk(1).chunks.at(kChunk).blocks.at(kRow).bytes[9] ^= 1;
  r.c.setGroup({1});
  CHECK(r.c.readUntilDone(kChunk.value, kRow * kB, kB).error().code == Errc::kCorrupt);
  REQUIRE(r.losses(1));
  r.c.restart(r.away);
  REQUIRE(r.losses(0));
  r.model.check();
  CHECK_FALSE(r.dropped());  // the group lacks a copy
}

TEST_CASE("salvage: a former member frees a rebuild of stripes that waits for a lost row") {
  Rebuilt r(true);
  r.c.disk(1).chunks.at(kChunk).blocks.at(kRow).bytes[9] ^= 1;
  // The joiner has other data in that row, which the primary must not overwrite with a loss.
  const ChunkId parity = inStore(kChunk, 2);
  r.c.disk(4).chunks[parity] = r.c.disk(3).chunks.at(parity);
  auto& stale = r.c.disk(4).chunks.at(parity).blocks.at(kRow);
  stale.bytes[9] ^= 1;
  stale.crc = crc32c(stale.bytes);
  r.c.mds.target.back() = OsdId{4};
  r.c.mds.newEpoch();
  REQUIRE_FALSE(r.c.waitForCopies(3, 10s));
  r.c.restart(r.away);
  REQUIRE(r.c.waitForCopies(3));
  r.model.check();
}

TEST_CASE("salvage: a former member keeps its data while it cannot reach the primary") {
  Rebuilt r(false);
  r.rebuild();
  r.c.world.network().cut(TestCluster::host(r.away), TestCluster::host(r.c.primary()));
  r.c.restart(r.away);
  CHECK_FALSE(r.dropped());
  r.c.world.network().healAll();
  REQUIRE(r.losses(0));
  r.model.check();
}

TEST_CASE("salvage: only OSDs get old data, and only from within a chunk") {
  TestCluster c(2);
  auto ask = [&](schema::Hello::Role as, uint32_t block, uint8_t shard) {
    OutMessage m = c.request();
    auto request = m.body<schema::OsdRequest>().initSalvage();
    request.setChunk(kChunk.value);
    request.setBlock(block);
    request.setShard(shard);
    return c.ask(2, std::move(m), as, 10s, 9);
  };
  CHECK(ask(schema::Hello::Role::OSD, 0, 0));
  CHECK(ask(schema::Hello::Role::CLIENT, 0, 0).error().code == Errc::kPermission);
  CHECK(ask(schema::Hello::Role::OSD, kBlocksPerChunk, 0).error().code == Errc::kInvalid);
  CHECK(ask(schema::Hello::Role::OSD, 0, 1).error().code == Errc::kInvalid);
}
