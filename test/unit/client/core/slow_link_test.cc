// Slow flushes make a slow writer, and do not cost the session.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/unit/client/core/fake_cluster.h"

namespace cairn::client::test::slow_link_test {

struct Writer {
  static constexpr uint64_t kFiveMbit = 625'000, kFast = 1'200'000'000;

  ~Writer() {
    setLink(kFast);
    c.letWrites();
    CHECK(c.world.runUntil([this] { return accepted == wanted; }, 1min));
    CHECK(c.run(c.fs->fsync(file)));
  }
  void setLink(uint64_t bytesPerSec) {
    for (const char* osd : {"osd1", "osd2", "osd3"})
      c.world.network().link("client", osd).bytesPerSec = bytesPerSec;
  }
  // Starts to write so many further bytes.
  void start(uint64_t bytes) {
    wanted += bytes;
    c.spawn(write());
  }
  Task<void> write() {
    const Buffer data = c.bytes(pattern(step, 1));
    for (; accepted < wanted; accepted += step)
      CHECK(co_await c.fs->write(file, accepted * spread, data));
  }
  void store(uint64_t bytes) {
    start(bytes);
    REQUIRE(c.world.runUntil([this] { return accepted == wanted; }, 10min));
    REQUIRE(c.run(c.fs->fsync(file)));
  }
  bool returnsWithin(Duration time) {
    return c.world.runUntil([this] { return c.mds.leaseReturns != 0; }, time);
  }

  FakeCluster c;
  std::shared_ptr<Handle> file = c.create("f", O_WRONLY);
  uint64_t step = 128 * kKiB, spread = 1, wanted = 0, accepted = 0;
};

TEST_CASE_FIXTURE(Writer, "slow link: a recall finds only seconds of data in the buffer") {
  SUBCASE("a new mount") {}
  SUBCASE("scattered writes") {
    spread = 2;
  }
  SUBCASE("the link was fast before") {
    store(48 * kMiB);
    setLink(kFiveMbit);
    store(16 * kMiB);
  }
  setLink(kFiveMbit);
  start(48 * kMiB);
  c.world.run(5s);
  c.mds.recall("f");
  CHECK(returnsWithin(25s));
}

TEST_CASE_FIXTURE(Writer, "slow link: a new mount keeps any link busy, with large writes") {
  uint64_t rate = kFiveMbit;
  SUBCASE("slow") {}
  SUBCASE("fast") {
    rate = kFast;
  }
  setLink(rate);
  const TimePoint began = c.world.now();
  store(24 * kMiB);
  CHECK(c.world.now() - began < 1.05s * 24 * kMiB / rate);
  CHECK(c.count("osd write") <= 32);  // the flushes by age split a few windows
}

TEST_CASE_FIXTURE(Writer, "slow link: a long recall shows its progress to the MDS") {
  store(64 * kMiB);
  setLink(kFiveMbit);
  start(48 * kMiB);
  c.world.run(100ms);
  REQUIRE(accepted == wanted);
  c.mds.recall("f");
  for (int i = 0; i < 3; ++i) {
    const size_t before = c.count("mds commit");
    REQUIRE_FALSE(returnsWithin(20s));
    CHECK(c.count("mds commit") > before);
    CHECK(c.count("mds commit") <= before + 2);
  }
  CHECK(returnsWithin(30s));
}

TEST_CASE_FIXTURE(Writer, "slow link: neither a stall nor a pause makes a fast link seem slow") {
  store(64 * kMiB);
  SUBCASE("a stall") {
    c.holdWrites();
    start(4 * kMiB);
  }
  SUBCASE("a pause") {}
  c.world.run(2min);
  c.letWrites();
  store(kMiB);
  c.holdWrites();
  start(32 * kMiB);
  c.world.run(1ms);
  CHECK(accepted == wanted);
}

TEST_CASE_FIXTURE(Writer, "slow link: a stuck file shows no progress, and blocks no other file") {
  c.holdWrites();
  start(32 * kMiB);
  c.world.run(1s);
  CHECK(*started(c, c.fs->write(c.create("other"), 0, c.bytes("data"))));
  c.mds.recall("f");
  CHECK_FALSE(returnsWithin(30s));
  CHECK(c.count("mds commit") == 0);
}

TEST_CASE_FIXTURE(Writer, "slow link: a stuck file that fills the buffer blocks no other file") {
  c.options.writeBufferBytes = 4 * kMiB;
  c.remount();
  file = c.open("f", O_WRONLY);
  c.eachOsd([](FakeOsd& osd) { osd.delay = [] { return Duration(5s); }; });
  start(6 * kMiB);
  c.world.run(100ms);
  REQUIRE(accepted < wanted);
  c.eachOsd([](FakeOsd& osd) { osd.delay = {}; });
  const auto other = c.create("other");
  const TimePoint began = c.world.now();
  for (uint64_t at = 0; at < 40; at += 4) REQUIRE(c.write(other, at, "data"));
  REQUIRE(c.run(c.fs->fsync(other)));
  CHECK(c.world.now() - began < 2s);
  CHECK(c.stored("other").size() == 40);
  CHECK(accepted < wanted);
}

}  // namespace cairn::client::test::slow_link_test
