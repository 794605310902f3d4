// Rate limits in simulated time: the token bucket alone, and a mount.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "client/core/throttle.h"
#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

// Records when each request gets its tokens.
struct BucketRig {
  explicit BucketRig(uint64_t rate) { bucket.setRate(rate); }
  ~BucketRig() {
    bucket.setRate(0);
    world.drain(node);
  }
  void ask(char name, uint64_t tokens, uint64_t file = 1) { node.spawn(take(name, tokens, file)); }
  Task<void> take(char name, uint64_t tokens, uint64_t file) {
    if (!co_await bucket.take(tokens, InodeId{file}, [] { return false; })) co_return;
    served += std::string(1, name) + "@" + std::to_string((world.now() - start) / 1ms) + " ";
  }
  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode("client");
  TokenBucket bucket{node.reactor()};
  const TimePoint start = world.now();
  std::string served;
};

Options limitedTo(RateLimits limits) {
  Options options;
  options.limits = limits;
  return options;
}

// Stores a file without limits, and mounts again so that nothing of it is cached.
std::string storeUnlimited(FakeCluster& c, const std::string& name, size_t size) {
  c.fs->throttle().lift();
  const std::string data = pattern(size, size);
  REQUIRE(c.write(c.create(name), 0, data));
  c.remount();
  return data;
}

Task<Result<void>> writeInSteps(FakeCluster& c, std::shared_ptr<Handle> h, std::string data,
                                size_t step, size_t stride) {
  for (size_t i = 0; i * step < data.size(); ++i)
    CO_TRY(co_await c.fs->write(h, i * stride, c.bytes(data.substr(i * step, step))));
  co_return Result<void>{};
}

// The network and the servers add a few milliseconds to the time that a limit needs.
void checkTook(FakeCluster& c, TimePoint since, Duration expected) {
  CHECK((c.world.now() - since) / 1ms >= expected / 1ms);
  CHECK((c.world.now() - since) / 1ms <= expected / 1ms + 20);
}

// Leaves 16 MiB in the buffer, which need over four minutes at the limit.
std::string bufferTooMuch(FakeCluster& c, const std::shared_ptr<Handle>& h) {
  const std::string data = pattern(16 * kMiB, 1);
  REQUIRE(c.fs->throttle().set({.writeBytesPerSec = 64 * kKiB}));
  REQUIRE(c.write(h, 0, data));
  return data;
}

}  // namespace

TEST_CASE("throttle: after the burst, requests are served at the rate and in order") {
  BucketRig r(1000);
  r.ask('a', 100);
  r.ask('b', 2000);  // far above the burst
  r.ask('c', 1);
  r.world.run(10s);
  CHECK(r.served == "a@0 b@2000 c@2001 ");
  r.served.clear();
  r.ask('d', 300);  // eight idle seconds have saved only the burst
  r.world.run(1s);
  CHECK(r.served == "d@10200 ");
  CHECK(r.bucket.stats().delayed == 3);
  CHECK(r.bucket.stats().waitedUs == 4'201'000);
  CHECK(r.bucket.stats().longestUs == 2'001'000);
}

TEST_CASE("throttle: files take turns") {
  BucketRig r(10);
  for (char name : {'a', 'b', 'c', 'd'}) r.ask(name, 1);
  r.ask('x', 1, 2);
  r.ask('y', 1, 2);
  r.world.run(1s);
  CHECK(r.served == "a@0 b@100 x@200 c@300 y@400 d@500 ");
}

TEST_CASE("throttle: a new rate applies to waiters at once") {
  BucketRig r(1000);
  for (char name : {'a', 'b', 'c'}) r.ask(name, 10'100);
  r.world.run(100ms);
  r.bucket.setRate(990'000);
  r.world.run(15ms);
  CHECK(r.bucket.stats().waiting == 2);
  r.bucket.setRate(0);
  r.world.run(1ms);
  CHECK(r.served == "a@110 b@115 c@115 ");
}

TEST_CASE("throttle: limits out of bounds are refused") {
  FakeCluster c(1, limitedTo({.writeBytesPerSec = 10}), false);
  CHECK(c.run(Filesystem::mount(c.env, c.options, {})).error().code == Errc::kInvalid);
  c.options.limits = {.writeBytesPerSec = kMiB};
  c.remount();
  CHECK_FALSE(c.fs->throttle().set({.readBytesPerSec = UINT64_MAX}));
  CHECK(c.fs->throttle().limits() == c.options.limits);
}

TEST_CASE("throttle: a writer gets the write limit, and buffers about a second of it") {
  for (size_t step : {4 * kKiB, kMiB}) {
    FakeCluster c(1, limitedTo({.writeBytesPerSec = 4 * kMiB}));
    auto h = c.create("f");
    const std::string data = pattern(20 * kMiB, 1);
    const TimePoint start = c.world.now();
    REQUIRE(c.run(writeInSteps(c, h, data, step, step)));
    CHECK(c.world.now() - start >= 3900ms);
    REQUIRE(c.run(c.fs->fsync(h)));
    checkTook(c, start, 5s - TokenBucket::kBurst);
    CHECK(c.count("osd write") <= 25);  // small writes are still merged
    CHECK(c.stored("f") == data);
  }
}

TEST_CASE("throttle: a reader gets the read limit, and cache hits are free") {
  FakeCluster c(1, limitedTo({.readBytesPerSec = 2 * kMiB}));
  const std::string data = storeUnlimited(c, "f", 8 * kMiB);
  auto h = c.open("f", O_RDONLY);
  for (Duration expected : {4s - TokenBucket::kBurst, Duration::zero()}) {
    const TimePoint start = c.world.now();
    for (size_t at = 0; at < data.size(); at += kMiB)
      CHECK(c.read(h, at, kMiB) == data.substr(at, kMiB));
    checkTook(c, start, expected);
  }
}

TEST_CASE("throttle: scattered writes get the limit of requests, and few are buffered") {
  FakeCluster c(1, limitedTo({.requestsPerSec = 50}));
  auto h = c.create("f");
  const TimePoint start = c.world.now();
  REQUIRE(c.run(writeInSteps(c, h, pattern(255 * kBlockSize, 1), kBlockSize, 2 * kBlockSize)));
  CHECK(c.count("osd write") >= 255 - 50);
  REQUIRE(c.run(c.fs->fsync(h)));
  checkTook(c, start, 5s);
}

TEST_CASE("throttle: reads do not wait behind the write limit") {
  FakeCluster c;
  const std::string data = storeUnlimited(c, "other", kMiB);
  bufferTooMuch(c, c.create("f"));
  const TimePoint start = c.world.now();
  CHECK(c.read(c.open("other", O_RDONLY), 0, kMiB) == data);
  checkTook(c, start, 0s);
}

TEST_CASE("throttle: read-ahead does not queue ahead of a read that is waited for") {
  FakeCluster c(1, limitedTo({.readBytesPerSec = kMiB}));
  storeUnlimited(c, "f", 32 * kMiB);
  auto stream = c.open("f", O_RDONLY), direct = c.open("f", O_RDONLY | O_DIRECT);
  for (size_t at = 0; at < 8 * kMiB; at += kMiB) c.read(stream, at, kMiB);
  const TimePoint start = c.world.now();
  c.read(direct, 30 * kMiB, kBlockSize);
  checkTook(c, start, 0s);
  CHECK(c.storage.readBytes == 8 * kMiB + kBlockSize);
}

TEST_CASE("throttle: read-ahead goes on below the limit") {
  FakeCluster c(1, limitedTo({.readBytesPerSec = kGiB}));
  storeUnlimited(c, "f", 16 * kMiB);
  auto h = c.open("f", O_RDONLY);
  for (size_t at = 0; at < 4 * kMiB; at += kMiB) c.read(h, at, kMiB);
  c.world.run(1s);
  CHECK(c.storage.readBytes == 12 * kMiB);
}

TEST_CASE("throttle: a wait counts for no timeout, and is reported as progress") {
  Options options = limitedTo({.writeBytesPerSec = 64 * kKiB});
  options.requestTimeout = 1s;
  int progress = 0;
  options.onStored = [&progress] { ++progress; };
  FakeCluster c(1, options);
  auto h = c.create("f", O_WRONLY | O_DIRECT);
  int requests = 0;
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [&](schema::OsdRequest::Reader) {
      return ++requests == 1 ? Errc::kUnavailable : Errc::kOk;
    };
  });
  const std::string data = pattern(kMiB, 1);
  const TimePoint start = c.world.now();
  REQUIRE(c.write(h, 0, data));
  CHECK(c.world.now() - start >= 15900ms);
  CHECK(c.world.now() - start < 16s);
  CHECK(requests == 2);
  CHECK(progress >= 60);
  CHECK(c.stored("f") == data);
}

TEST_CASE("throttle: frequent recalls do not defeat the limit") {
  FakeCluster c(1, limitedTo({.writeBytesPerSec = 4 * kMiB}));
  auto h = c.create("f", O_WRONLY);
  const std::string data = pattern(20 * kMiB, 1);
  const TimePoint start = c.world.now();
  auto written = started(c, writeInSteps(c, h, data, kMiB, kMiB));
  while (!*written) {
    c.mds.recall("f", true);
    c.world.run(50ms);
  }
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.mds.leaseReturns >= 3);
  CHECK(c.world.now() - start >= 5s - TokenBucket::kBurst);
  CHECK(c.fs->throttle().stats().write.exempted == 0);
  CHECK(c.stored("f") == data);
}

TEST_CASE("throttle: a recall waits five seconds at most, and only its file is exempt") {
  FakeCluster c;
  auto h = c.create("f", O_WRONLY), other = c.create("other", O_WRONLY | O_DIRECT);
  std::string data = bufferTooMuch(c, h);
  auto waiting = started(c, c.fs->write(h, data.size(), c.bytes("more")));
  auto unrelated = started(c, c.fs->write(other, 0, c.bytes(pattern(kMiB, 2))));
  CHECK_FALSE(*waiting);
  c.mds.recall("f");
  c.world.run(4900ms);
  CHECK(c.mds.leaseReturns == 0);
  c.world.run(500ms);
  CHECK(c.mds.leaseReturns == 1);
  CHECK(c.stored("f") == data + "more");
  CHECK_FALSE(*unrelated);
}

TEST_CASE("throttle: a waiting read does not hold up a recall") {
  FakeCluster c(1, limitedTo({.readBytesPerSec = 64 * kKiB}));
  const std::string data = storeUnlimited(c, "f", 8 * kMiB);
  auto read = started(c, c.fs->read(c.open("f", O_RDONLY), 0, 8 * kMiB));
  c.mds.recall("f");
  c.world.run(5500ms);
  CHECK_FALSE(c.mds.leases.contains(inoOf(c, "f").value));
  REQUIRE(*read);
  CHECK(join(read->value().value()) == data);
}

TEST_CASE("throttle: a recall that waits for another file's requests ends in time") {
  FakeCluster c;
  c.create("f", O_WRONLY);
  auto other = c.create("other");
  bufferTooMuch(c, other);
  auto synced = started(c, c.fs->fsync(other));
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) {
    return [](FakeCluster& cluster, std::shared_ptr<Handle> h) -> Task<void> {
      (void)co_await cluster.fs->fsync(std::move(h));
    }(c, other);
  };
  c.mds.recall("f");
  c.world.run(19s);
  CHECK(c.mds.leaseReturns == 0);
  c.world.run(2s);
  CHECK(c.mds.leaseReturns == 1);
  CHECK(*synced);
  c.kernelCache().onForget = {};
}

TEST_CASE("throttle: the limits stay lifted until an overdue recall ends") {
  FakeCluster c(1, limitedTo({.writeBytesPerSec = 64 * kKiB}));
  c.create("f", O_WRONLY);
  auto other = c.create("other", O_WRONLY | O_DIRECT);
  Event outageEnded(c.env.reactor);
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) { return outageEnded.wait(); };
  c.mds.recall("f");
  c.world.run(70s);
  REQUIRE(c.mds.leaseReturns == 0);
  auto during = started(c, c.fs->write(other, 0, c.bytes(pattern(kMiB, 1))));
  c.world.run(1s);
  CHECK(*during);
  outageEnded.set();
  c.world.run(1s);
  auto after = started(c, c.fs->write(other, 0, c.bytes(pattern(kMiB, 2))));
  c.world.run(1s);
  CHECK_FALSE(*after);
  c.kernelCache().onForget = {};
  c.world.run(20s);
}

TEST_CASE("throttle: a killed caller leaves the line, and its waiting write is never stored") {
  FakeCluster c(1, limitedTo({.writeBytesPerSec = 64 * kKiB}));
  auto buffered = c.create("buffered"), direct = c.create("direct", O_WRONLY | O_DIRECT);
  const std::string data = pattern(2 * kMiB, 1);
  bool killed = false;
  REQUIRE(c.run(c.fs->write(buffered, 0, c.bytes(data)).unless(killed)));
  auto first = started(c, c.fs->write(buffered, 0, c.bytes("late")).unless(killed));
  auto second = started(c, c.fs->write(direct, 0, c.bytes("late")).unless(killed));
  killed = true;
  c.world.run(TokenBucket::kCheckEvery);
  CHECK(first->value().error().code == Errc::kCanceled);
  CHECK(second->value().error().code == Errc::kCanceled);
  REQUIRE(c.run(c.fs->sync()));
  CHECK(c.stored("buffered") == data);  // it was acknowledged before the kill
  CHECK(c.stored("direct").empty());
}

TEST_CASE("throttle: an unmount or a removed limit stores everything at once") {
  FakeCluster c;
  auto h = c.create("f");
  const std::string data = bufferTooMuch(c, h);
  auto written = started(c, c.fs->write(h, data.size(), c.bytes("more")));
  const TimePoint start = c.world.now();
  SUBCASE("unmount") {
    c.remount();
  }
  SUBCASE("removed") {
    REQUIRE(c.fs->throttle().set({}));
    REQUIRE(c.world.runUntil([&] { return written->has_value(); }, 100ms));
    REQUIRE(c.run(c.fs->fsync(h)));
  }
  CHECK(c.world.now() - start < 100ms);
  CHECK(c.stored("f") == data + "more");
}

TEST_CASE("throttle: the requests of an expired session leave the line unsent") {
  FakeCluster c;
  auto h = c.create("f");
  bufferTooMuch(c, h);
  c.world.run(100ms);
  c.mds.expire(c.mds.lastSession);
  REQUIRE(c.run(c.fs->statfs(kRootInode)));
  c.world.run(5s);
  CHECK(c.fs->throttle().stats().write.waiting == 0);
  CHECK(c.count("osd write") == 0);
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kIo);
}

TEST_CASE("throttle: mapped pages are taken without a wait") {
  FakeCluster c;
  auto h = c.create("f");
  bufferTooMuch(c, h);
  auto page = started(c, c.fs->write(h, 0, c.bytes("page"), {.fromMapping = true}));
  c.world.run(1ms);
  CHECK(page->value());
}
