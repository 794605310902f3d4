// A store in a bucket. store_model_test.cc adds random operations and crashes.
#include "osd/bucket/segment.h"
#include "osd/store/layout.h"
#include "test/unit/osd/store/store_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

// A store whose first object holds the chunks 1 to 4, of 256 blocks each.
struct BucketHost : StoreHost {
  BucketHost() : StoreHost(1) {
    useBucket(10s);
    createAndOpen();
    for (uint64_t chunk = 1; chunk <= 4; ++chunk) add(chunk);
    world.run(1s);
    REQUIRE(bucket.blocks() == 1024);
  }
  void add(uint64_t chunk) { REQUIRE(write(chunk, 0, 1000 * chunk, 256, chunk) == Errc::kOk); }
  bool has(uint64_t chunk) { return tags(chunk, 0, 256) == range(1000 * chunk, 256); }
  Errc readError(uint64_t chunk) {
    auto data = read(chunk, 0, 256);
    return data ? Errc::kOk : data.error().code;
  }
  auto firstObject() { return bucket.objects.begin(); }
  // The faults that the caller sets hit only the spool.
  sim::DiskFaults& spoolFaults() {
    sim::DiskFaults& faults = world.machine(kHost).disk.faults;
    faults.file = blockFile()->path();
    faults.from = kHeadBytes;
    return faults;
  }

  template <class T>
  void begin(Task<T> task, std::optional<T>& result) {
    node->spawn(cairn::detail::storeResult(std::move(task), result));
  }
};

}  // namespace

TEST_CASE_FIXTURE(BucketHost, "bucket: an incomplete object is uploaded after the delay") {
  add(5);
  world.run(8s);
  CHECK(bucket.blocks() == 1024);
  world.run(4s);
  CHECK(bucket.blocks() == 1280);
  bucket.gets = bucket.puts = 0;
  CHECK(has(5));
  world.run(1h);  // an idle store sends nothing
  CHECK(bucket.gets == 1);
  CHECK(bucket.puts == 0);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: an object shrinks when most of it is deleted") {
  REQUIRE(remove({1, 3}, 10) == Errc::kOk);
  world.run(20s);
  CHECK(bucket.blocks() == 1024);
  REQUIRE(remove({4}, 20) == Errc::kOk);
  SUBCASE("while it runs") {}
  SUBCASE("after a crash") {
    crash(sim::Crash::kPower);
    mustOpen();
  }
  world.run(20s);
  CHECK(bucket.blocks() == 256);
  CHECK(has(2));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a slow read survives the replacement of its object") {
  REQUIRE(remove({1, 3, 4}, 10) == Errc::kOk);
  bucket.nextGetDelay = 30s;
  CHECK(has(2));
  CHECK(bucket.blocks() == 256);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: an outage stalls the store and damages nothing") {
  bucket.down = true;
  CHECK(readError(1) == Errc::kBusyTryLater);
  for (uint64_t chunk = 5; chunk <= 12; ++chunk) add(chunk);  // fills the spool
  const Buffer data = tagged(node->buffers(), 13'000, 256);
  std::optional<Result<void>> written;
  begin(store->write(ChunkId(13), 0, data, crcsOf(data), stampOf(13)), written);
  world.run(1min);
  CHECK(!written);
  CHECK(!store->reachable());
  CHECK(!store->reachable(world.now() - 30s));
  CHECK(store->reachable(world.now() + 1ms));
  CHECK(has(12));
  uint64_t chunks = 13;
  SUBCASE("the waiting write goes on afterwards") {}
  SUBCASE("the OSD can restart meanwhile") {
    REQUIRE(write(20, 0, 7, 1, 20) == Errc::kOk);  // in the log, without room in the spool
    bucket.cancel();
    world.run(2s);
    REQUIRE(written);
    CHECK(written->error().code == Errc::kCanceled);
    reopen();
    CHECK(tags(20, 0, 1) == range(7, 1));
    REQUIRE(remove({20}, 21) == Errc::kOk);
    chunks = 12;
  }
  bucket.down = false;
  world.run(20s);
  CHECK(store->reachable());
  CHECK(bucket.blocks() == chunks * 256);
  for (uint64_t chunk = 1; chunk <= chunks; ++chunk) CHECK(has(chunk));
  CHECK(store->damage().badBlocks == 0);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a damaged object gives errors until it is rewritten") {
  SUBCASE("missing") {
    bucket.objects.erase(firstObject());
  }
  SUBCASE("truncated") {
    firstObject()->second.resize(2 * kMiB + 100);
  }
  SUBCASE("changed") {
    firstObject()->second[2 * kMiB] = firstObject()->second[3 * kMiB] = 'x';
  }
  const Errc ofFirst = readError(1);
  CHECK(readError(3) == Errc::kCorrupt);
  // Small writes keep their places, so the damaged object is replaced.
  for (uint32_t at = 0; at < 256; at += 8) REQUIRE(write(3, at, 3000 + at, 8, 10) == Errc::kOk);
  world.run(20s);
  CHECK(bucket.puts == 4);  // two markers, and two objects
  CHECK(has(3));
  CHECK(readError(1) == ofFirst);
  CHECK(readError(4) == Errc::kCorrupt);
  CHECK(store->reachable());
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a short answer is not taken for a truncated object") {
  REQUIRE(write(1, 0, 1000, 1, 10) == Errc::kOk);
  reopen();  // moves the block from the log to the spool
  const std::string old = firstObject()->first;
  bucket.getLimit = 100;
  world.run(1min);
  CHECK(bucket.objects.contains(old));
  bucket.getLimit = SIZE_MAX;
  world.run(1min);
  CHECK(!bucket.objects.contains(old));
  CHECK((has(1) && has(4)));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a wrong bit in a download does not reach the next object") {
  REQUIRE(remove({1, 3, 4}, 10) == Errc::kOk);
  SUBCASE("once") {
    bucket.nextGetFlips = {kMiB};
  }
  SUBCASE("several times") {
    bucket.nextGetFlips = {kMiB, kMiB + 1, kMiB + 2};
  }
  world.run(1min);
  CHECK(bucket.blocks() == 256);
  CHECK(readError(2) == Errc::kOk);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: an intact object is downloaded once for its replacement") {
  reopen();
  REQUIRE(remove({1, 3, 4}, 10) == Errc::kOk);
  bucket.gets = 0;
  world.run(1min);
  CHECK(bucket.blocks() == 256);
  CHECK(bucket.gets == 1);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a passing read error of the spool loses no block") {
  for (const bool restarts : {false, true}) {
    for (auto fault : {&sim::DiskFaults::readError, &sim::DiskFaults::flipOnRead}) {
      const uint64_t chunk = bucket.blocks() / 256 + 1;
      CAPTURE(chunk);
      for (uint64_t i = 0; i < 3; ++i) add(chunk + i);  // so that a wrong bit hits a used block
      if (restarts) reopen();
      spoolFaults().*fault = 1;
      world.run(15s);
      spoolFaults().*fault = 0;
      world.run(1min);
      for (uint64_t i = 0; i < 3; ++i) CHECK(readError(chunk + i) == Errc::kOk);
      CHECK(store->upkeep());
      add(chunk + 3);
      world.run(1min);
    }
  }
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a block that the spool has lost is reported") {
  options.bucket.pointInterval = 1min;
  reopen();
  world.run(1s);
  SUBCASE("unreadable") {
    spoolFaults().unreadable = 1;
  }
  SUBCASE("changed") {
    spoolFaults().flipOnWrite = 1;
  }
  add(5);
  spoolFaults().unreadable = spoolFaults().flipOnWrite = 0;
  add(6);
  const auto saved = [&] { return store->requestPoint(store->logged()) == false; };
  CHECK_FALSE(world.runUntil(saved, 1min));
  CHECK(!store->upkeep());
  world.run(15min);
  CHECK(bucket.blocks() == 6 * 256 - 1);  // the uploads go on
  CHECK(node->env().metrics.render().contains("point_overdue_seconds 0\n"));
  CHECK((readError(5) == Errc::kCorrupt && has(6)));
  CHECK(!store->upkeep());
  CHECK(!store->requestPoint(store->logged()));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a lost block that is rewritten survives a passing fault") {
  add(5);
  const auto damageFirstBlock = [&] {
    for (uint64_t slot : {0, 1})
      spoolFaults().bad.push_back(
          {spoolFaults().file, kHeadBytes + slot * kSegmentBytes, kBlockSize, true, false});
  };
  damageFirstBlock();
  bucket.refusesPuts = true;  // keeps the upload without the block running
  world.run(11min);
  REQUIRE(store->upkeep().error().message.contains("has lost blocks"));
  spoolFaults().bad.clear();
  REQUIRE(write(5, 0, 5000, 1, 10) == Errc::kOk);
  world.run(2min);  // moves the block from the log to the spool
  damageFirstBlock();
  bucket.refusesPuts = false;
  world.run(1min);
  spoolFaults().bad.clear();
  world.run(1min);
  CHECK(bucket.blocks() == 5 * 256);
  CHECK(has(5));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: the wait for a bad block in the spool costs no downloads") {
  REQUIRE(write(1, 0, 1000, 1, 10) == Errc::kOk);
  reopen();  // moves the block from the log to the spool
  spoolFaults().readError = 1;
  bucket.gets = 0;
  world.run(1min);
  CHECK(!store->upkeep());
  CHECK(bucket.gets == 0);
  spoolFaults().readError = 0;
}

TEST_CASE_FIXTURE(BucketHost, "bucket: an empty bucket is not taken for lost data") {
  const auto saved = std::exchange(bucket.objects, {});
  CHECK(readError(1) == Errc::kBusyTryLater);
  add(5);
  world.run(20s);
  CHECK(bucket.objects.empty());
  stop();
  restart();
  CHECK(open() == Errc::kInvalid);
  CHECK(error.message.contains("correct osd.bucket"));
  bucket.objects = saved;
  mustOpen();
  CHECK((has(1) && has(5)));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a store removes no object until the MDS accepts it") {
  REQUIRE(remove({1, 2, 3, 4}, 10) == Errc::kOk);
  accepted = false;
  reopen();
  world.run(1min);
  CHECK(bucket.blocks() == 1024);
  store->accepted();
  world.run(1s);
  CHECK(bucket.blocks() == 0);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: refused removals are reported, and the store serves on") {
  bucket.keepsObjects = true;
  REQUIRE(remove({1, 2, 3, 4}, 10) == Errc::kOk);
  world.run(30s);
  CHECK(store->upkeep());
  world.run(1min);
  REQUIRE(!store->upkeep());
  CHECK(store->upkeep().error().message.contains("access denied"));
  CHECK(store->reachable());
  bucket.keepsObjects = false;
  world.run(5s);
  CHECK(store->upkeep());
  CHECK(bucket.blocks() == 0);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: an outage is not reported again as failing upkeep") {
  bucket.down = true;
  REQUIRE(remove({1, 2, 3, 4}, 10) == Errc::kOk);
  add(5);
  world.run(5min);
  bucket.down = false;
  bool quiet = true;
  for (int i = 0; i < 900; ++i) {
    quiet = quiet && store->upkeep();
    world.run(100ms);
  }
  CHECK(quiet);
  CHECK(bucket.blocks() == 256);
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a store does not open without its bucket") {
  stop();
  options.bucket = {};
  CHECK(open() == Errc::kInvalid);
  CHECK(error.message.contains("set osd.bucket"));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: reading block by block takes few requests") {
  bool intact = true;
  SUBCASE("intact") {}
  SUBCASE("missing") {
    bucket.objects.erase(firstObject());
    intact = false;
  }
  bucket.gets = 0;
  for (uint32_t block = 0; block < 256; ++block) CHECK(read(2, block, 1).has_value() == intact);
  CHECK(bucket.gets == (intact ? 5 : 15));
}

TEST_CASE_FIXTURE(BucketHost, "bucket: one refused object is reported until it is served again") {
  bucket.refused = firstObject()->first;
  CHECK(readError(1) == Errc::kBusyTryLater);
  world.run(5s);
  CHECK(!store->reachable());
  bucket.refused.clear();
  world.run(2s);
  CHECK(store->reachable());
}

TEST_CASE_FIXTURE(BucketHost, "bucket: a truncated object is readable once its end is spooled") {
  firstObject()->second.resize(4 * kMiB - 100);
  REQUIRE(write(4, 255, 4255, 1, 10) == Errc::kOk);
  reopen();  // moves the block from the log to the spool
  CHECK(has(4));
}
