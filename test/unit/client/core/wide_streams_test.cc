// One sequential reader or writer uses several OSDs at once, within bounds.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/unit/client/core/fake_cluster.h"

namespace cairn::client::test::wide_streams_test {

// A large file on three disks that each serve one request at a time. Its chunks are nearly empty.
struct SlowDisks {
  static constexpr uint64_t kSize = 24 * kChunkSize;

  SlowDisks() {
    const auto h = c.create("f");
    for (uint64_t end = kChunkSize; end <= kSize; end += kChunkSize)
      REQUIRE(c.write(h, end - 1, "x"));
    REQUIRE(c.run(c.fs->fsync(h)));
    c.eachOsd([this](FakeOsd& osd) {
      osd.fault = [&osd](schema::OsdRequest::Reader r) {
        osd.ownCopy = "";  // holes cost the test no time
        if (r.getRead().getOffset() == kChunkSize - kMiB) osd.ownCopy.reset();
        return Fault::kNone;
      };
      osd.delay = [this, idleAt = TimePoint{}]() mutable {
        ++requests;
        idleAt = std::max(idleAt, c.world.now()) + perPiece;
        longestQueue = std::max(longestQueue, (idleAt - c.world.now()) / perPiece);
        return idleAt - c.world.now();
      };
    });
  }
  Task<void> stream(std::shared_ptr<Handle> h, uint64_t from, uint64_t to) {
    for (uint64_t at = from; at < to; at += step) {
      const auto parts = co_await c.fs->read(h, at, step, how);
      const char last = (at + step) % kChunkSize == 0 ? 'x' : '\0';
      CHECK((parts && parts->back().bytes().back() == last));
      if (pause != 0s) co_await sleepFor(c.env.reactor, pause);
    }
    ++finished;
  }
  // Each reader takes an equal part of the range. Returns their speed, as a multiple of one disk's.
  double read(uint64_t from, uint64_t to, uint64_t readers = 1) {
    c.remount();
    const TimePoint start = c.world.now();
    const uint64_t part = (to - from) / readers;
    for (uint64_t at = from; at < to; at += part)
      c.spawn(stream(c.open("f", O_RDONLY), at, at + part));
    REQUIRE(c.world.runUntil([&] { return finished == readers; }, 10min));
    const uint64_t pieces = (to - from) / kMiB;
    const double speed = static_cast<double>(pieces) * perPiece / (c.world.now() - start);
    c.world.run(10s);
    wasted = requests - pieces;
    return speed;
  }

  FakeCluster c;
  uint32_t step = kMiB;
  Reading how;
  Duration perPiece = 10ms, pause = 0s;
  uint64_t requests = 0, finished = 0, wasted = 0;
  int64_t longestQueue = 0;
};

TEST_CASE_FIXTURE(SlowDisks, "wide streams: a reader is faster than one disk") {
  CHECK(read(0, kSize) > 1.6);  // the usual read-ahead gives 1.25 at most
  CHECK(wasted == 0);
  CHECK(longestQueue <= 32);
}

TEST_CASE_FIXTURE(SlowDisks, "wide streams: no data is fetched past the announced end") {
  how.stopsAt = 3 * kChunkSize + 4 * kMiB;
  read(0, how.stopsAt);
  CHECK(wasted == 0);

  // Unless the range follows the previous one.
  const uint64_t from = std::exchange(how.stopsAt, how.stopsAt + 4 * kMiB), before = requests;
  c.spawn(stream(c.open("f", O_RDONLY), from, how.stopsAt));
  c.world.run(1s);
  CHECK(requests - before > 4);
}

TEST_CASE_FIXTURE(SlowDisks, "wide streams: large reads do not evict the data ahead of them") {
  c.options.cacheBytes = 64 * kMiB;
  step = 8 * kMiB;
  read(0, kSize);
  CHECK(wasted == 0);
}

TEST_CASE_FIXTURE(SlowDisks, "wide streams: readers do not evict each other's data") {
  c.options.cacheBytes = 96 * kMiB;
  read(0, kSize, 3);
  CHECK(wasted <= 96);  // past the ends of their parts
}

TEST_CASE_FIXTURE(SlowDisks, "wide streams: some readers get only the usual read-ahead") {
  uint64_t from = 0, length = 60 * kMiB;
  SUBCASE("the reader is slower than the disks") {
    pause = 15ms;
  }
  SUBCASE("the disks are fast") {
    perPiece = 2ms;
    length = 252 * kMiB;
  }
  SUBCASE("the link is slow") {
    perPiece = 250ms;
  }
  SUBCASE("the reader takes a part from the middle") {
    from = 4 * kChunkSize;
  }
  SUBCASE("the read-ahead was reduced") {
    c.options.readaheadBytes = 8 * kMiB;
  }
  read(from, from + length);
  CHECK(wasted == c.options.readaheadBytes / kMiB);
}

TEST_CASE("wide streams: a chunk is stored while the previous one waits for its OSD") {
  FakeCluster c;
  const auto h = c.create("f");
  const std::string piece = pattern(kMiB, 1);
  const auto write = [&](uint64_t fromMiB, uint64_t toMiB) {
    for (uint64_t at = fromMiB; at < toMiB; ++at) REQUIRE(c.write(h, at * kMiB, piece));
  };
  write(0, 60);  // raises the allowance
  REQUIRE(c.run(c.fs->fsync(h)));
  std::map<uint64_t, uint64_t> inFlight;  // by chunk
  c.eachOsd([&](FakeOsd& osd) {
    osd.fault = [&](schema::OsdRequest::Reader r) {
      inFlight[r.getWrite().getChunk()] += r.getWrite().getLength();
      return Fault::kNone;
    };
  });
  c.holdWrites();
  write(24, 84);
  c.world.run(200ms);
  CHECK(inFlight[c.mds.file("f").chunks[0]] == 32 * kMiB);
  CHECK(inFlight[c.mds.file("f").chunks[1]] == 12 * kMiB);
  c.letWrites();
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.mds.file("f").size == 84 * kMiB);
}

TEST_CASE("wide streams: the committed size of a sequential file covers no missing piece") {
  FakeCluster c;
  std::set<uint64_t> refused{0, kMiB};
  c.eachOsd([&](FakeOsd& osd) {
    osd.fault = [&](schema::OsdRequest::Reader r) {
      return refused.contains(r.getWrite().getOffset()) ? Fault::kRefuse : Fault::kNone;
    };
  });
  const auto h = c.create("f");
  const std::string piece = pattern(kMiB, 1);
  REQUIRE(c.write(h, 0, piece));
  c.world.run(1s);  // the background commit begins, and waits for the first piece
  REQUIRE(c.write(h, kMiB, piece));
  REQUIRE(c.write(h, 2 * kMiB, piece));
  c.world.run(100ms);
  refused.erase(0);
  c.world.run(10s);
  CHECK(c.mds.file("f").size == kMiB);
  refused.clear();
  c.world.run(10s);
  CHECK(c.mds.file("f").size == 3 * kMiB);
}

}  // namespace cairn::client::test::wide_streams_test
