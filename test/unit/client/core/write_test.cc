#include <fcntl.h>
#include <linux/falloc.h>

#include <doctest/doctest.h>

#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

Task<void> writeInto(Filesystem& fs, std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                     std::vector<Result<void>>& out) {
  out.push_back(co_await fs.write(h, offset, data));
}

enum class Overwrite { kBuffered, kDirect, kPunch, kZero, kClone };

// Changes the first MiB of "f", and syncs it.
void overwrite(FakeCluster& c, Overwrite how) {
  auto h = c.open("f", how == Overwrite::kDirect ? O_RDWR | O_DIRECT : O_RDWR);
  if (how == Overwrite::kPunch)
    REQUIRE(c.run(c.fs->fallocate(h, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, kMiB)));
  else if (how == Overwrite::kZero)
    REQUIRE(c.run(c.fs->zeroRange(h, 0, kMiB, false)));
  else if (how == Overwrite::kClone)
    REQUIRE(c.run(c.fs->copyRange(c.open("source"), 0, h, 0, kMiB)) == kMiB);
  else
    REQUIRE(c.write(h, 0, pattern(kMiB, 2)));
  REQUIRE(c.run(c.fs->fsync(h)));
}

}  // namespace

TEST_CASE("write: this client sees its writes at once, before and after they are flushed") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f"), other = c.open("f");
  REQUIRE(c.write(h, 3, "hello"));
  CHECK(c.read(other, 0, 100) == std::string(3, '\0') + "hello");
  auto attr = c.run(c.fs->getattr(InodeId{c.mds.names["f"]}));
  CHECK(attr->size == 8);
  CHECK(attr->mtimeNs > sim::kWorldWallStart);
  CHECK(c.count("osd write") == 0);
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.read(other, 0, 100) == std::string(3, '\0') + "hello");
  CHECK(c.stored("f") == std::string(3, '\0') + "hello");
}

TEST_CASE("write: the MDS is told once of each chunk that holds data, with a commit") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  const auto told = [&] { return c.mds.executed["written"]; };
  for (int i = 0; i < 5; ++i) {
    REQUIRE(c.write(h, 100 * i, "hello"));
    REQUIRE(c.run(c.fs->fsync(h)));
    CHECK(told() == 1);
  }
  REQUIRE(c.write(h, 2 * kChunkSize - 5, "over an edge"));
  REQUIRE(c.write(h, 5 * kChunkSize, std::string(9000, '\0')));  // an OSD need not keep these
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(told() == 3);
  std::set<uint64_t> holding;
  for (auto [index, chunk] : c.mds.file("f").chunks)
    if (index <= 2) holding.insert(chunk);
  CHECK(c.mds.written == holding);
  h.reset();
  c.remount();
  h = c.open("f");
  REQUIRE(c.write(h, 0, "again"));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(told() == 3);
}

TEST_CASE("write: appends go to the end of the moment, from any handle") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto a = c.create("f", O_WRONLY | O_APPEND), b = c.open("f", O_WRONLY | O_APPEND);
  std::vector<Result<void>> done;
  for (int i = 0; i < 50; ++i) {
    c.spawn(writeInto(*c.fs, i % 2 ? a : b, 0, c.bytes("line " + std::to_string(100 + i) + "\n"),
                      done));
  }
  REQUIRE(c.world.runUntil([&] { return done.size() == 50; }, 1min));
  REQUIRE(c.run(c.fs->fsync(a)));
  std::string all = c.stored("f");
  CHECK(all.size() == 50 * 9);
  for (int i = 0; i < 50; ++i) CHECK(all.find("line " + std::to_string(100 + i) + "\n") % 9 == 0);
}

TEST_CASE("write: bytes of a mapping stay where they are in a file that is open for appending") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_APPEND);
  REQUIRE(c.write(h, 0, "some text"));
  REQUIRE(c.run(c.fs->write(h, 5, c.bytes("TEXT"), {.fromMapping = true})));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.stored("f") == "some TEXT");
}

TEST_CASE("write: a mapping does not extend a file") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_APPEND);
  const auto writeBack = [&](uint64_t at, const std::string& page) {
    REQUIRE(c.run(c.fs->write(h, at, c.bytes(page), {.fromMapping = true})));
    REQUIRE(c.run(c.fs->fsync(h)));
    return c.stored("f");
  };
  REQUIRE(c.write(h, 0, "old"));
  CHECK(writeBack(0, "OLD.....") == "OLD");
  CHECK(writeBack(4096, "....") == "OLD");
}

TEST_CASE("write: synchronous appends at once do not overwrite each other") {
  FakeCluster c;
  auto h = c.create("f", O_WRONLY | O_APPEND | O_DSYNC);
  std::vector<Result<void>> done;
  for (int i = 0; i < 20; ++i)
    c.spawn(writeInto(*c.fs, h, 0, c.bytes("line " + std::to_string(100 + i) + "\n"), done));
  REQUIRE(c.world.runUntil([&] { return done.size() == 20; }, 1min));
  std::string all = c.stored("f");
  CHECK(all.size() == 20 * 9);
  for (int i = 0; i < 20; ++i) CHECK(all.find("line " + std::to_string(100 + i)) % 9 == 0);
}

TEST_CASE("write: a direct write is durable when it returns, and its size is known") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_DIRECT);
  std::string data = pattern(3 * kMiB, 1);
  REQUIRE(c.write(h, kMiB / 2, data));
  CHECK(c.stored("f") == std::string(kMiB / 2, '\0') + data);
  uint64_t commits = c.mds.executed["commit"];
  // An overwrite within the file needs no request to the MDS.
  REQUIRE(c.write(h, 4096, pattern(4096, 2)));
  CHECK(c.mds.executed["commit"] == commits);
  CHECK(c.stored("f").substr(4096, 4096) == pattern(4096, 2));
  CHECK(c.read(h, 4096, 4096) == pattern(4096, 2));
  // The mtime is committed later.
  c.world.run(10s);
  CHECK(c.mds.executed["commit"] == commits + 1);
}

TEST_CASE("write: the mtime is committed before an overwrite reaches an OSD") {
  for (const Overwrite how : {Overwrite::kBuffered, Overwrite::kDirect, Overwrite::kPunch,
                              Overwrite::kZero, Overwrite::kClone}) {
    CAPTURE(how);
    FakeCluster c;
    auto source = c.create("source");
    REQUIRE(c.write(source, 0, pattern(2 * kMiB, 1)));
    REQUIRE(c.run(c.fs->copyRange(source, 0, c.create("f"), 0, 2 * kMiB)) == 2 * kMiB);
    source.reset();
    c.remount();
    const auto datesFirst = [&] {
      c.events.clear();
      overwrite(c, how);
      const auto first = std::ranges::find_if(c.events, [](const std::string& event) {
        return event.starts_with("osd ") || event.starts_with("mds mtime");
      });
      return first != c.events.end() && first->starts_with("mds mtime");
    };
    CHECK(datesFirst());
    CHECK_FALSE(datesFirst());  // once for each lease is enough
    // Reads keep the lease, but after a pause the mtime goes first again.
    auto reader = c.open("f");
    for (int second = 0; second < 12; ++second) {
      c.world.run(1s);
      CHECK(c.read(reader, 0, 10).size() == 10);
    }
    CHECK(c.count("mds leases back") <= 1);  // that of "source"
    CHECK(datesFirst());
    AttrChange back;
    back.mtime = AttrChange::Time{false, 12345};
    REQUIRE(c.run(c.fs->setattr(inoOf(c, "f"), back)));
    CHECK(datesFirst());
  }
}

TEST_CASE("write: if the commit before an overwrite times out, other bytes keep their mtime") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h, .requestTimeout = 1s});
  REQUIRE(c.write(c.create("f"), 0, pattern(kMiB, 1)));
  c.remount();
  const int64_t before = c.mds.file("f").mtimeNs;
  auto buffered = c.open("f"), direct = c.open("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(buffered, 0, "new"));
  c.mds.fault = [](schema::MdsRequest::Reader r) {
    return r.isMutate() ? Fault::kRefuse : Fault::kNone;
  };
  CHECK_FALSE(c.write(direct, 4096, pattern(4096, 2)));
  c.mds.fault = nullptr;
  CHECK(c.run(c.fs->fsync(buffered)));  // nothing that was acknowledged is lost
  CHECK(c.stored("f") == "new" + pattern(kMiB, 1).substr(3));
  CHECK(c.mds.file("f").mtimeNs > before);
}

TEST_CASE("write: an append needs no commit before its data") {
  FakeCluster c;
  REQUIRE(c.write(c.create("f"), 0, "one"));
  c.remount();
  auto h = c.open("f", O_WRONLY | O_APPEND);
  c.events.clear();
  REQUIRE(c.write(h, 0, "two"));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.stored("f") == "onetwo");
  CHECK(c.count("mds mtime") == 1);
  CHECK(c.indexOf("mds mtime") > c.indexOf("osd write"));
}

TEST_CASE("write: direct writes to different places run at the same time") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(h, 0, std::string(kMiB, 'a')));
  c.holdWrites();
  std::vector<Result<void>> done;
  for (uint64_t i = 0; i < 32; ++i)
    c.spawn(writeInto(*c.fs, h, i * 4096, c.bytes(pattern(4096, i)), done));
  c.world.run(100ms);
  CHECK(done.empty());
  CHECK(c.storage.bytesInFlight == 32 * 4096);
  c.letWrites();
  REQUIRE(c.world.runUntil([&] { return done.size() == 32; }, 1min));
  for (uint64_t i = 0; i < 32; ++i) CHECK(c.read(h, i * 4096, 4096) == pattern(4096, i));
}

TEST_CASE("write: a direct write comes after buffered ones of the same bytes") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto buffered = c.create("f"), direct = c.open("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(buffered, 0, std::string(8192, 'a')));
  REQUIRE(c.write(direct, 4096, std::string(4096, 'b')));
  REQUIRE(c.run(c.fs->fsync(buffered)));
  CHECK(c.stored("f") == std::string(4096, 'a') + std::string(4096, 'b'));
}

TEST_CASE("write: a sequential writer keeps more than 8 MiB on their way") {
  FakeCluster c;
  auto h = c.create("f");
  std::string piece = pattern(kMiB, 1);
  for (uint64_t i = 0; i < 64; ++i) REQUIRE(c.write(h, i * kMiB, piece));
  c.holdWrites();  // a new mount buffers so much only after it has stored some data
  c.world.run(1s);
  CHECK(c.storage.maxBytesInFlight > 8 * kMiB);
  c.letWrites();
  REQUIRE(c.run(c.fs->fsync(h)));
  // The writes queued behind them were sent four at a time.
  CHECK(c.count("osd write") < 64);
}

TEST_CASE("write: writers wait when dirty memory is used up") {
  FakeCluster c(1, {.mds = {}, .writeBufferBytes = 4 * kMiB});
  auto h = c.create("f");
  c.holdWrites();
  std::vector<Result<void>> done;
  struct Writer {
    static Task<void> run(FakeCluster& c, std::shared_ptr<Handle> h,
                          std::vector<Result<void>>& done) {
      for (uint64_t i = 0; i < 20; ++i)
        done.push_back(co_await c.fs->write(h, i * kMiB, c.bytes(std::string(kMiB, 'x'))));
    }
  };
  c.spawn(Writer::run(c, h, done));
  c.world.run(30s);
  CHECK(done.size() >= 4);
  CHECK(done.size() <= 5);
  c.letWrites();
  REQUIRE(c.world.runUntil([&] { return done.size() == 20; }, 1min));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.stored("f") == std::string(20 * kMiB, 'x'));
}

TEST_CASE("write: who was killed while it waited writes nothing over what its successor wrote") {
  bool gone = false;
  FakeCluster c;
  auto old = c.create("f");
  REQUIRE(c.write(old, 0, "1111"));
  REQUIRE(c.run(c.fs->fsync(old)));
  c.mds.recall("f");
  REQUIRE(returned(c, inoOf(c, "f")));
  c.mds.fault = [](schema::MdsRequest::Reader r) {
    return r.isLease() ? Fault::kRefuse : Fault::kNone;
  };
  auto late = started(c, c.fs->write(old, 0, c.bytes("OLD!")).unless(gone));
  c.world.run(5s);
  CHECK_FALSE(late->has_value());
  gone = true;
  c.run(c.fs->release(std::exchange(old, nullptr)));
  c.mds.fault = nullptr;
  auto next = c.open("f");
  REQUIRE(c.write(next, 0, "new!"));
  REQUIRE(c.run(c.fs->fsync(next)));
  REQUIRE(c.world.runUntil([&] { return late->has_value(); }, 5s));
  CHECK_FALSE(**late);
  REQUIRE(c.run(c.fs->fsync(next)));
  CHECK(c.stored("f") == "new!");
  // A write-back of a mapped page proceeds: the application wrote that data earlier.
  CHECK(c.run(c.fs->write(next, 0, c.bytes("page"), {.fromMapping = true}).unless(gone)));
  REQUIRE(c.run(c.fs->fsync(next)));
  CHECK(c.stored("f") == "page");
}

TEST_CASE("write: flags that fcntl and pwritev2 have set since the open count") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  REQUIRE(c.run(c.fs->write(h, 0, c.bytes("one"), {.flags = O_RDWR | O_DSYNC})));
  CHECK(c.stored("f") == "one");
  // The kernel assumed another end of file, and cached the bytes at that offset.
  std::vector<KernelFiles::PageWait> late;
  c.kernelFiles().onLateWrite = [&](InodeId, KernelFiles::PageWait pages) {
    late.push_back(pages);
  };
  const Writing append{.intoPages = true, .flags = O_RDWR | O_APPEND};
  REQUIRE(c.run(c.fs->write(h, 0, c.bytes("two"), append)));
  REQUIRE(late.size() == 1);
  CHECK(late[0].from == 0);
  CHECK(c.kernelFiles().sizeDoubt(inoOf(c, "f")).growth != 0);
  REQUIRE(c.run(c.fs->write(h, 6, c.bytes("end"), append)));
  CHECK(late.size() == 1);
  auto appending = c.open("f", O_RDWR | O_APPEND);
  REQUIRE(c.run(c.fs->write(appending, 0, c.bytes("ONE"), {.flags = O_RDWR})));
  CHECK(c.read(h, 0, 20) == "ONEtwoend");
}

TEST_CASE("write: an append past the kernel's end of file puts the kernel's size in doubt") {
  FakeCluster c;
  auto h = c.create("f", O_WRONLY | O_APPEND);
  REQUIRE(c.write(h, 0, "one"));
  REQUIRE(c.write(h, 3, "two"));
  CHECK(c.kernelFiles().sizeDoubt(inoOf(c, "f")).growth == 0);
  REQUIRE(c.write(h, 3, "end"));
  const auto doubt = c.kernelFiles().sizeDoubt(inoOf(c, "f"));
  CHECK(doubt.growth != 0);
  CHECK(doubt.size == 9);
}

TEST_CASE("write: small scattered writes are pushed out when memory runs short") {
  FakeCluster c(1, {.mds = {}, .writeBufferBytes = kMiB, .flushAge = 1h});
  auto h = c.create("f");
  for (uint64_t i = 0; i < 1000; ++i) REQUIRE(c.write(h, i * 20000, pattern(4096, i)));
  REQUIRE(c.run(c.fs->fsync(h)));
  for (uint64_t i = 0; i < 1000; i += 37)
    CHECK(c.stored("f").substr(i * 20000, 4096) == pattern(4096, i));
}

TEST_CASE("write: beyond the largest file is refused") {
  FakeCluster c;
  auto h = c.create("f");
  CHECK(c.write(h, kMaxFileSize - 1, "ab").error().code == Errc::kTooBig);
  REQUIRE(c.write(h, kMaxFileSize - 2, "ab"));
  CHECK(c.read(h, kMaxFileSize - 2, 10) == "ab");
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.mds.file("f").size == kMaxFileSize);
}

TEST_CASE("write: chunks of a large file are asked for in batches") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_DIRECT);
  for (uint64_t i = 0; i < 20; ++i) REQUIRE(c.write(h, i * kChunkSize, std::string(4096, 'x')));
  CHECK(c.mds.executed["alloc"] <= 6);
}
