// Fills: writes into holes that the store can roll back until they are committed.
#include <doctest/doctest.h>

#include "test/unit/osd/store/store_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

Errc fill(StoreHost& host, uint64_t chunk, uint32_t block, uint64_t tag, size_t blocks,
          Stamp stamp) {
  Buffer data = tagged(host.node->buffers(), tag, blocks);
  auto crcs = crcsOf(data);
  auto done = host.world.await(*host.node, host.store->fill(ChunkId(chunk), block * kBlockSize,
                                                            data, std::move(crcs), stamp));
  REQUIRE(done);
  return *done ? Errc::kOk : done->error().code;
}

Errc unfill(StoreHost& host, uint64_t chunk, uint32_t block, uint32_t blocks, Stamp stamp) {
  auto done = host.world.await(
      *host.node,
      host.store->unfill(ChunkId(chunk), static_cast<uint32_t>(block * kBlockSize),
                         static_cast<uint32_t>(blocks * kBlockSize), stamp));
  REQUIRE(done);
  return *done ? Errc::kOk : done->error().code;
}

std::vector<Fill> fillsOf(StoreHost& host) {
  auto state = host.store->groupState(kGroup);
  REQUIRE(state);
  return state->fills;
}

Fill fillAt(uint64_t version, uint64_t chunk, uint32_t first, uint32_t count) {
  return {ChunkVersion(version), ChunkId(chunk), first, count};
}

const std::vector<uint64_t> kNothing(20);

}  // namespace

TEST_CASE("fill: remembered until it is committed, through crashes") {
  for (sim::Crash how : {sim::Crash::kProcess, sim::Crash::kPower}) {
    StoreHost host(1);
    host.createAndOpen();
    CHECK(fill(host, 1, 0, 100, 20, stampOf(5)) == Errc::kOk);
    CHECK(fill(host, 1, 20, 200, 20, stampOf(7)) == Errc::kOk);
    CHECK(fill(host, 2, 0, 300, 20, stampOf(6)) == Errc::kOk);
    for (int round = 0; round < 3; ++round) {
      CHECK(fillsOf(host) ==
            std::vector{fillAt(5, 1, 0, 20), fillAt(6, 2, 0, 20), fillAt(7, 1, 20, 20)});
      CHECK(host.tags(1, 0, 20) == range(100, 20));
      CHECK(host.tags(1, 20, 20) == range(200, 20));
      if (round == 1) host.reopen();  // the checkpoint removes the fill from the log
      if (round != 0) continue;
      host.crash(how);
      host.mustOpen();
    }
    CHECK(host.write(9, 0, 1, 1, 8) == Errc::kOk);  // carries no committed number
    CHECK(fillsOf(host).size() == 3);
    REQUIRE(host.world.await(*host.node, host.store->noteCommitted(kGroup, ChunkVersion(6))));
    host.crash(how);
    host.mustOpen();
    CHECK(fillsOf(host) == std::vector{fillAt(7, 1, 20, 20)});
    CHECK(host.store->groupState(kGroup)->committed == ChunkVersion(6));
    checkClean(host);
  }
}

TEST_CASE("fill: taken back, its blocks are holes; twice, or after it was committed, nothing") {
  for (sim::Crash how : {sim::Crash::kProcess, sim::Crash::kPower}) {
    StoreHost host(2);
    host.createAndOpen();
    CHECK(fill(host, 1, 0, 100, 20, stampOf(5)) == Errc::kOk);
    CHECK(fill(host, 1, 20, 200, 20, stampOf(6)) == Errc::kOk);
    CHECK(unfill(host, 1, 0, 20, stampOf(5)) == Errc::kOk);
    for (int round = 0; round < 2; ++round) {
      CHECK(fillsOf(host) == std::vector{fillAt(6, 1, 20, 20)});
      CHECK(host.tags(1, 0, 20) == kNothing);
      CHECK(host.tags(1, 20, 20) == range(200, 20));
      CHECK(host.store->space().usedBytes == 20 * kBlockSize);
      host.crash(how);
      host.mustOpen();
    }
    CHECK(fill(host, 1, 0, 300, 20, stampOf(8)) == Errc::kOk);
    CHECK(unfill(host, 1, 0, 20, stampOf(5)) == Errc::kOk);  // the later fill is kept
    CHECK(host.tags(1, 0, 20) == range(300, 20));
    CHECK(unfill(host, 1, 0, 10, stampOf(8)) == Errc::kInvalid);
    REQUIRE(host.world.await(*host.node, host.store->noteCommitted(kGroup, ChunkVersion(8))));
    CHECK(unfill(host, 1, 0, 20, stampOf(8)) == Errc::kOk);
    CHECK(host.tags(1, 0, 20) == range(300, 20));
    checkClean(host);
  }
}

TEST_CASE("fill: over data it is refused and changes nothing; over reserved space it is not") {
  StoreHost host(3);
  host.createAndOpen();
  CHECK(host.write(1, 19, 900, 1, 1) == Errc::kOk);
  CHECK(fill(host, 1, 0, 100, 20, stampOf(5)) == Errc::kExists);
  CHECK(fillsOf(host).empty());
  CHECK(host.tags(1, 0, 19) == std::vector<uint64_t>(19));
  CHECK(host.tags(1, 19, 1) == range(900, 1));
  CHECK(host.allocate(1, 20, 20, 6) == Errc::kOk);
  CHECK(fill(host, 1, 20, 100, 20, stampOf(7)) == Errc::kOk);
  CHECK(host.tags(1, 20, 20) == range(100, 20));
  CHECK(host.remove({1}, 8) == Errc::kOk);
  CHECK(unfill(host, 1, 20, 20, stampOf(7)) == Errc::kOk);
  CHECK(fillsOf(host).empty());
  checkClean(host);
}
