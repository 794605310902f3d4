// Leases on a mount, against an MDS that grants every request and recalls when the test says so.
// Also tests the lease table alone.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "client/core/lease_table.h"
#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

// Simulates a resize by another mount, and returns this mount's SizeDoubt.
KernelFiles::SizeDoubt resizedElsewhere(FakeCluster& c, uint64_t size) {
  const InodeId ino = inoOf(c, "f");
  c.mds.recall("f");
  REQUIRE(returned(c, ino));
  auto& f = c.mds.file("f");
  f.size = size;
  ++f.changeVersion;
  ++f.dataVersion;
  REQUIRE(c.run(c.fs->getattr(ino))->size == size);
  return c.kernelFiles().sizeDoubt(ino);
}

}  // namespace

TEST_CASE("lease: what one covers is answered here; nothing is asked twice") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "some"));
  REQUIRE(c.run(c.fs->fsync(h)));
  size_t asked = 0;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (!r.isKeepalive()) ++asked;
    return Fault::kNone;
  };
  CHECK(c.kernelCache().mayCache(ino) == 0s);  // the kernel may not have applied the first reply
  c.world.run(1s);
  for (int i = 0; i < 10; ++i) {
    CHECK(c.run(c.fs->getattr(ino))->size == 4);
    CHECK(c.read(h, 0, 10) == "some");
    CHECK(c.kernelCache().mayCache(ino) > 0s);
  }
  CHECK(asked == 0);
  CHECK(c.mds.leaseRequests == 0);  // create() brought it
}

TEST_CASE("lease: only the last writer of a sparse file takes it back to count blocks at close") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "some"));
  c.mds.file("f").sparse = true;
  REQUIRE(c.run(c.fs->fsync(h)));
  int expected = 0;
  SUBCASE("this mount wrote last") {
    c.mds.recall("f");
    REQUIRE(returned(c, inoOf(c, "f")));
    expected = 1;
  }
  SUBCASE("another mount wrote last") {
    resizedElsewhere(c, 8);
  }
  REQUIRE(c.run(c.fs->flush(h)));
  c.world.run(1s);
  CHECK(c.mds.leaseRequests == expected);
}

TEST_CASE("lease: what was answered is known to be true only if it was answered under a lease") {
  FakeCluster c;
  c.create("f");
  const InodeId ino = inoOf(c, "f");
  const KernelCache::Stamp leased = c.kernelCache().stamp(ino);
  CHECK(c.kernelCache().stillTrue(ino, leased));
  c.mds.recall("f");
  REQUIRE(returned(c, ino));
  CHECK_FALSE(c.kernelCache().stillTrue(ino, leased));
  const KernelCache::Stamp bare = c.kernelCache().stamp(ino);
  CHECK_FALSE(c.kernelCache().stillTrue(ino, bare));
  REQUIRE(c.run(c.fs->getattr(ino)));
  CHECK_FALSE(c.kernelCache().stillTrue(ino, leased));
  CHECK_FALSE(c.kernelCache().stillTrue(ino, bare));
  CHECK(c.kernelCache().stillTrue(ino, c.kernelCache().stamp(ino)));
}

TEST_CASE("lease: that a file has no extended attributes stays known while it is written") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  size_t asked = 0;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (r.isGetxattr()) ++asked;
    return Fault::kNone;
  };
  const auto capability = [&] { return c.run(c.fs->getxattr(ino, "security.capability")); };
  for (int i = 0; i < 10; ++i) {
    REQUIRE(c.write(h, 4096 * i, "some"));
    CHECK(capability().error().code == Errc::kNoAttribute);
  }
  CHECK(asked == 0);
  REQUIRE(c.run(c.fs->setxattr(ino, "security.capability", "all", 0, false)));
  CHECK(capability().value() == "all");
  REQUIRE(c.write(h, 0, "more"));
  CHECK(capability().value() == "all");
  CHECK(asked == 2);
}

TEST_CASE("lease: a recalled write lease goes back when all is flushed and committed, not before") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f", O_WRONLY);  // no pages of it can be written through a mapping
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, pattern(300'000, 1)));
  REQUIRE(c.mds.file("f").size == 0);
  std::vector<std::pair<InodeId, KernelCache::Cached>> forgotten;
  c.kernelCache().onForget = [&](InodeId i, KernelCache::Cached what) -> Task<void> {
    forgotten.emplace_back(i, what);
    co_return;
  };
  c.holdWrites();
  c.mds.recall("f");
  c.world.run(2s);
  CHECK(c.mds.leases.contains(ino.value));
  CHECK(c.mds.leaseReturns == 0);
  CHECK(forgotten.empty());
  CHECK(c.kernelCache().mayCache(ino) == 0s);  // from the first moment on
  c.letWrites();
  REQUIRE(returned(c, ino));
  CHECK(c.mds.file("f").size == 300'000);
  CHECK(c.stored("f") == pattern(300'000, 1));
  REQUIRE(forgotten.size() == 1);
  CHECK(forgotten[0] == std::pair(ino, KernelCache::Cached::kPages));
  // The next write asks for it again.
  REQUIRE(c.write(h, 0, "x"));
  CHECK(c.mds.leaseRequests == 1);
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::WRITE);
}

TEST_CASE("lease: a recall to read keeps what is cached") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f", O_WRONLY);  // no pages of it can be written through a mapping
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  bool forgotten = false;
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) -> Task<void> {
    forgotten = true;
    co_return;
  };
  c.mds.recall("f", true);
  REQUIRE(c.world.runUntil([&] { return c.mds.leaseReturns == 1; }, 1s));
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::READ);
  CHECK(c.mds.file("f").size == 4);
  CHECK_FALSE(forgotten);
  CHECK(c.read(h, 0, 10) == "text");
  CHECK(c.mds.leaseRequests == 0);
}

TEST_CASE("lease: nothing is invalidated that answers under way would seem older than") {
  FakeCluster c;
  auto h = c.create("f", O_RDONLY);
  const InodeId ino = inoOf(c, "f");
  std::vector<KernelCache::Cached> forgotten;
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached what) -> Task<void> {
    forgotten.push_back(what);
    co_return;
  };
  const auto recalled = [&] {
    c.mds.recall("f");
    REQUIRE(returned(c, ino));
    return forgotten.back();
  };
  // A process that opened the file may have older attributes.
  CHECK(recalled() == KernelCache::Cached::kPages);
  // Replies have been sent, but the kernel has not applied them yet.
  c.mds.leases[ino.value] = schema::Lease::READ;
  REQUIRE(c.run(c.fs->getattr(ino)));
  CHECK(c.kernelCache().mayCache(ino) == 0s);
  CHECK(recalled() == KernelCache::Cached::kUntold);
  // A read comes from a process that has received the attributes.
  c.mds.leases[ino.value] = schema::Lease::READ;
  (void)c.read(h, 0, 10);
  CHECK(recalled() == KernelCache::Cached::kPages);
  // After a second, all processes have received them.
  c.mds.leases[ino.value] = schema::Lease::READ;
  REQUIRE(c.run(c.fs->getattr(ino)));
  CHECK(c.kernelCache().mayCache(ino) == 0s);
  c.world.run(1s);
  CHECK(c.kernelCache().mayCache(ino) > 0s);
  CHECK(recalled() == KernelCache::Cached::kPages);
}

TEST_CASE("lease: what others have appended is doubtful until the kernel has taken it up") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.kernelFiles().sizeDoubt(ino).growth == 0);  // the kernel has written it itself
  const auto becomes = [&](uint64_t size) { return resizedElsewhere(c, size); };
  const auto longer = becomes(10);
  REQUIRE(longer.growth != 0);
  CHECK(longer.size == 10);
  c.kernelFiles().sizeRaised(ino, longer);
  CHECK(c.kernelFiles().sizeDoubt(ino).growth == 0);
  // The file is truncated and extended while the size is pushed: the kernel may lose it again.
  const auto again = becomes(20);
  CHECK(becomes(0).size == 0);
  const auto last = becomes(20);
  c.kernelFiles().sizeRaised(ino, again);
  CHECK(c.kernelFiles().sizeDoubt(ino).growth == last.growth);
  c.kernelFiles().sizeRaised(ino, last);
  CHECK(c.kernelFiles().sizeDoubt(ino).growth == 0);
}

TEST_CASE("lease: a reader's size is in doubt only after the file has grown") {
  FakeCluster c;
  auto h = c.create("f", O_RDONLY);
  CHECK(resizedElsewhere(c, 0).growth == 0);
  CHECK(resizedElsewhere(c, 10).growth != 0);
}

TEST_CASE("lease: who asked for it gets something done before it is given back") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  c.mds.recall("f");
  REQUIRE(returned(c, ino));
  // A recall immediately follows each reply that grants a lease.
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (r.isLease())
      c.spawn([](FakeCluster& cluster) -> Task<void> {
        co_await sleepFor(cluster.env.reactor, 1us);
        cluster.mds.recall("f");
      }(c));
    return Fault::kNone;
  };
  std::string all;
  for (int i = 0; i < 20; ++i) {
    const std::string piece = pattern(100, static_cast<uint64_t>(i));
    REQUIRE(c.write(h, all.size(), piece));
    all += piece;
  }
  REQUIRE(returned(c, ino));
  CHECK(c.stored("f") == all);
}

TEST_CASE("lease: a file that is open is opened again without asking, while its lease stands") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  size_t asked = 0;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    asked += r.isOpen();
    return Fault::kNone;
  };
  auto again = c.run(c.fs->open(ino, O_RDWR));
  REQUIRE(again);
  CHECK(again->attr.size == 4);
  CHECK(again->dataUnchanged);
  CHECK(asked == 0);
  c.run(c.fs->release(std::exchange(h, nullptr)));
  CHECK(c.read(again->handle, 0, 10) == "text");
  c.mds.recall("f");
  REQUIRE(returned(c, ino));
  auto third = c.run(c.fs->open(ino, O_RDONLY));
  CHECK(asked == 1);
  for (auto& o : {again, third}) c.run(c.fs->release(o->handle));
  REQUIRE(c.world.runUntil([&] { return !c.mds.open.contains(ino.value); }, 5s));
  // The file is closed at the MDS, whichever lease the mount holds.
  auto fourth = c.run(c.fs->open(ino, O_RDONLY));
  CHECK(asked == 2);
  CHECK(c.mds.open.contains(ino.value));
  c.run(c.fs->release(fourth->handle));
}

TEST_CASE("lease: a write that takes S_ISUID off does not hold up a recall") {
  for (const uint32_t mode : {02664u, 04755u}) {
    bool over = false;
    std::shared_ptr<std::optional<Result<void>>> written;
    FakeCluster c;
    auto h = c.create("f", O_WRONLY);
    const InodeId ino = inoOf(c, "f");
    AttrChange change;
    change.mode = mode;
    REQUIRE(c.run(c.fs->setattr(ino, change)));
    // The setattr queues behind another mount's lease request, which waits for our lease.
    c.mds.fault = [&](schema::MdsRequest::Reader r) {
      return r.isMutate() && r.getMutate().isSetattr() && c.mds.leases.contains(ino.value)
                 ? Fault::kRefuse
                 : Fault::kNone;
    };
    // The kernel has the page locked until the write is answered.
    c.kernelCache().onForget = [&](InodeId i, KernelCache::Cached) -> Task<void> {
      while (!written->has_value() && !over && c.kernelFiles().pageWaits(i).empty())
        co_await sleepFor(c.env.reactor, 1ms);
    };
    written = started(c, c.fs->write(h, 0, c.bytes("x"), {.intoPages = true, .clearSuid = true}));
    c.mds.recall("f");
    CHECK(returned(c, ino));
    REQUIRE(written->has_value());
    CHECK(**written);
    CHECK((c.mds.file("f").mode & 07777) == (mode & ~uint32_t{S_ISUID}));
    over = true;
    c.world.run(1s);
  }
}

TEST_CASE("lease: a read that an OSD does not answer holds up no recall for long") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, pattern(8192, 1)));
  REQUIRE(c.run(c.fs->fsync(h)));
  c.remount();
  auto reader = c.open("f", O_RDONLY);
  bool silent = true;
  // An attempt ends after 10 s.
  c.eachOsd([&](FakeOsd& o) { o.delay = [&] { return silent ? Duration(20s) : Duration(0); }; });
  auto read = started(c, c.fs->read(reader, 0, 8192));
  SUBCASE("in the session in which it began") {}
  SUBCASE("in the next one") {
    c.mds.expire(c.mds.lastSession);
    REQUIRE(c.run(c.fs->lookup(kRootInode, "f")));
    c.world.run(15s);  // the read has restarted
    REQUIRE(c.mds.leases.contains(ino.value));
  }
  const size_t before = c.mds.leaseReturns;
  c.mds.recall("f");
  CHECK(c.world.runUntil([&] { return c.mds.leaseReturns > before; }, 15s));
  CHECK_FALSE(read->has_value());
  silent = false;
  REQUIRE(c.world.runUntil([&] { return read->has_value(); }, 30s));
  REQUIRE(**read);
  CHECK(join(***read) == pattern(8192, 1));
}

TEST_CASE("lease: a reader sees the end of a file although each of its reads is recalled") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "first line"));
  REQUIRE(c.run(c.fs->fsync(h)));
  c.remount();
  int flags = O_RDONLY;
  SUBCASE("under read leases") {}
  SUBCASE("under write leases, like logrotate") {
    flags = O_RDWR;
  }
  auto reader = c.open("f", flags);
  const InodeId ino = inoOf(c, "f");
  auto& file = c.mds.file("f");
  size_t reads = 0;
  for (uint64_t at = 0; reads < 100; at += 10, ++reads) {
    if (c.run(c.fs->read(reader, at, 4096, {.intoPages = true})).value().empty()) break;
    c.mds.recall("f");
    c.world.run(1800us);  // longer than a mapped page is kept, shorter than a reader's hold
    if (c.mds.leases.contains(ino.value)) continue;
    file.size += 10;  // another mount appends
    ++file.dataVersion;
    ++file.changeVersion;
  }
  CHECK(reads == 9);
  CHECK(returned(c, ino));
}

TEST_CASE("lease: a recall of what is not held is answered") {
  FakeCluster c;
  auto h = c.create("f");
  c.mds.recall("f");
  REQUIRE(returned(c, inoOf(c, "f")));
  c.mds.recall("f");
  CHECK(c.world.runUntil([&] { return c.mds.leaseReturns == 2; }, 1s));
}

TEST_CASE("lease: a recall is answered, whatever still ends from the session before") {
  sim::SimWorld world(1);
  sim::SimNode& node = world.addNode("client");
  Env env = node.env();
  Event stop(env.reactor);
  TaskScope scope(env.reactor);
  std::vector<uint64_t> back;
  LeaseTable::Hooks hooks;
  hooks.send = [&](std::vector<LeaseReturn> l) -> Task<void> {
    for (auto& r : l) back.push_back(r.serial);
    co_return;
  };
  LeaseTable table(env, stop, scope, std::move(hooks));
  const InodeId f{7};
  table.renewed(env.reactor.now(), 60s);
  table.granted(f, LeaseMode::kRead, 1);
  auto use = table.tryUse(f, LeaseMode::kRead);
  table.recalled(f, 1, false);
  world.run(1s);
  table.sessionLost();
  table.renewed(env.reactor.now(), 60s);
  table.granted(f, LeaseMode::kRead, 2);
  table.recalled(f, 2, false);
  world.run(1s);
  CHECK(back == std::vector<uint64_t>{2});
  use = {};
  world.run(1s);
  CHECK(back == std::vector<uint64_t>{2});
  stop.set();
  table.wake();
  world.await(node, scope.join());
}

TEST_CASE("lease: without a word from the MDS nothing is answered from a cache") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  REQUIRE(c.run(c.fs->fsync(h)));
  bool away = true;
  c.mds.fault = [&](schema::MdsRequest::Reader) { return away ? Fault::kRefuse : Fault::kNone; };
  c.world.run(4s);  // the lease is 2 s
  CHECK(c.kernelCache().mayCache(ino) == 0s);
  auto got = started(c, c.fs->read(h, 0, 10));
  c.world.run(5s);
  CHECK_FALSE(got->has_value());
  away = false;
  REQUIRE(c.world.runUntil([&] { return got->has_value(); }, 10s));
  REQUIRE(**got);
  CHECK(join(***got) == "text");
}

TEST_CASE("lease: after a reconnect the MDS is told which leases are held") {
  FakeCluster c;
  auto h = c.create("f"), g = c.create("g");
  c.mds.recall("g", true);
  REQUIRE(c.world.runUntil([&] { return c.mds.leaseReturns == 1; }, 1s));
  bool once = true;
  c.mds.fault = [&](schema::MdsRequest::Reader) {
    return std::exchange(once, false) ? Fault::kDropBefore : Fault::kNone;
  };
  REQUIRE(c.run(c.fs->lookup(kRootInode, "f")));
  CHECK(c.mds.reclaimedWrite == std::set<uint64_t>{inoOf(c, "f").value});
  CHECK(c.mds.reclaimedRead == std::set<uint64_t>{inoOf(c, "g").value});
}

TEST_CASE("lease: what was reclaimed over a new connection can be given back") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  c.run(c.fs->release(std::exchange(h, nullptr)));
  bool once = true;
  c.mds.fault = [&](schema::MdsRequest::Reader) {
    return std::exchange(once, false) ? Fault::kDropBefore : Fault::kNone;
  };
  REQUIRE(c.run(c.fs->lookup(kRootInode, "f")));
  REQUIRE(c.mds.leases.contains(ino.value));
  c.world.run(20s);
  CHECK_FALSE(c.mds.leases.contains(ino.value));
}

TEST_CASE(
    "lease: one that the kernel is still to forget is held, whatever becomes of the connection") {
  for (const int flags : {O_WRONLY, O_RDWR}) {
    FakeCluster c;
    auto h = c.create("f", flags);
    const InodeId ino = inoOf(c, "f");
    Event forgotten(c.env.reactor);
    c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) { return forgotten.wait(); };
    c.mds.recall("f");
    c.world.run(1s);
    bool once = true;
    c.mds.fault = [&](schema::MdsRequest::Reader) {
      return std::exchange(once, false) ? Fault::kDropBefore : Fault::kNone;
    };
    (void)c.run(c.fs->lookup(kRootInode, "g"));
    CHECK(c.mds.reclaimedWrite == std::set<uint64_t>{ino.value});
    forgotten.set();
    CHECK(returned(c, ino));
  }
}

TEST_CASE("lease: what is not used is given back, what is open is kept") {
  FakeCluster c;
  auto h = c.create("open");
  auto g = c.create("closed");
  const InodeId open = inoOf(c, "open"), closed = inoOf(c, "closed");
  REQUIRE(c.write(g, 0, "x"));
  REQUIRE(c.run(c.fs->flush(g)));
  c.run(c.fs->release(std::exchange(g, nullptr)));
  c.world.run(20s);
  CHECK(c.mds.leases.contains(open.value));
  CHECK_FALSE(c.mds.leases.contains(closed.value));
}

TEST_CASE(
    "lease: what a listing of a large directory has left goes back in messages of some thousand") {
  sim::SimWorld world(1);
  sim::SimNode& node = world.addNode("client");
  Env env = node.env();
  Event stop(env.reactor);
  TaskScope scope(env.reactor);
  size_t most = 0, all = 0;
  LeaseTable::Hooks hooks;
  hooks.keep = [](InodeId) { return false; };
  hooks.send = [&](std::vector<LeaseReturn> leases) -> Task<void> {
    most = std::max(most, leases.size());
    all += leases.size();
    co_await sleepFor(env.reactor, 1ms);
  };
  LeaseTable table(env, stop, scope, std::move(hooks));
  table.renewed(env.reactor.now(), 5s);
  for (uint64_t ino = 1; ino <= 50'000; ++ino) table.granted(InodeId{ino}, LeaseMode::kRead, ino);
  scope.spawn(table.returnUnused());
  world.run(30s);
  CHECK(table.size() == 0);
  CHECK(all == 50'000);
  CHECK(most <= 5'000);  // a frame holds 43,690
  stop.set();
  world.await(node, scope.join());
}
