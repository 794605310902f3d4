// Leases and the pages that the kernel keeps of a file: those that a request has locked, and those
// that processes have mapped.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

TEST_CASE("pages: the kernel's pages are waited for, and it is told which operations hold some") {
  FakeCluster c;
  auto h = c.create("f", O_WRONLY);
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  Event pagesGone(c.env.reactor);
  size_t told = 0;
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) { return pagesGone.wait(); };
  c.kernelFiles().onPageWait = [&](InodeId i) {
    told += i == ino;
    const auto waits = c.kernelFiles().pageWaits(ino);
    REQUIRE(waits.size() == 1);
    CHECK(waits[0].from == 4096);
    CHECK(waits[0].to == 3 * 4096);
    CHECK(waits[0].write);
  };
  c.mds.recall("f");
  c.world.run(3s);
  CHECK(c.mds.leaseReturns == 0);
  auto written =
      started(c, c.fs->write(h, 4196, c.bytes(std::string(5000, 'x')), {.intoPages = true}));
  c.world.run(3s);
  CHECK(told == 1);
  CHECK_FALSE(written->has_value());
  CHECK(c.mds.leaseReturns == 0);
  pagesGone.set();
  REQUIRE(c.world.runUntil([&] { return written->has_value(); }, 1s));
  CHECK(**written);
  CHECK(c.mds.leaseReturns == 1);
  CHECK(c.mds.leaseRequests == 1);
  CHECK(c.kernelFiles().pageWaits(ino).empty());
}

TEST_CASE("pages: what a write has put into pages is not to be shown before it has its lease") {
  FakeCluster c;
  auto h = c.create("f", O_WRONLY);
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  c.mds.recall("f", true);
  REQUIRE(c.world.runUntil([&] { return c.mds.leaseReturns == 1; }, 5s));
  (void)c.kernelCache().mayCache(ino);
  c.world.run(1s);
  CHECK(c.kernelCache().mayCache(ino) > 0s);
  size_t told = 0;
  c.kernelFiles().onWriteWait = [&](InodeId i) { told += i == ino; };
  // Data read into those pages meanwhile is dropped when the write completes.
  std::vector<std::pair<uint64_t, uint64_t>> late;
  c.kernelFiles().onLateWrite = [&](InodeId i, KernelFiles::PageWait pages) {
    CHECK(i == ino);
    late.emplace_back(pages.from, pages.to);
  };
  bool refused = true, admitted = false;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    return refused && r.isLease() ? Fault::kRefuse : Fault::kNone;
  };
  const std::string page(4096, 'x');
  auto written = started(c, c.fs->write(h, 0, c.bytes(page), {.intoPages = true}));
  c.world.run(1s);
  CHECK(told == 1);
  CHECK(c.kernelFiles().writeWaits(ino));
  CHECK(c.kernelCache().mayCache(ino) == 0s);
  c.spawn([](FakeCluster& cluster, InodeId i, bool& out) -> Task<void> {
    co_await cluster.kernelFiles().writesAdmitted(i);
    out = true;
  }(c, ino, admitted));
  c.world.run(1s);
  CHECK_FALSE(written->has_value());
  CHECK_FALSE(admitted);
  CHECK(late.empty());
  refused = false;
  REQUIRE(c.world.runUntil([&] { return written->has_value() && admitted; }, 5s));
  CHECK_FALSE(c.kernelFiles().writeWaits(ino));
  c.world.run(1s);
  CHECK(c.kernelCache().mayCache(ino) > 0s);
  // With the lease held, the write does not wait and nothing is invalidated.
  CHECK(c.run(c.fs->write(h, 0, c.bytes(page), {.intoPages = true})));
  CHECK(told == 1);
  CHECK(late == std::vector<std::pair<uint64_t, uint64_t>>{{0, 4096}});
}

TEST_CASE("pages: a read of what can be mapped has its lease before it looks at pages") {
  FakeCluster c;
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  c.mds.recall("f");
  REQUIRE(returned(c, ino));
  REQUIRE(c.run(c.fs->getattr(ino)));
  CHECK(c.mds.leaseRequests == 0);
  REQUIRE(c.run(c.fs->getattr(ino, true)));
  CHECK(c.mds.leaseRequests == 1);
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::WRITE);
  // No request waits forever when the mount ends.
  c.mds.recall("f");
  REQUIRE(returned(c, ino));
  c.mds.fault = [](schema::MdsRequest::Reader r) {
    return r.isLease() ? Fault::kRefuse : Fault::kNone;
  };
  auto asked = started(c, c.fs->getattr(ino, true));
  c.world.run(1s);
  CHECK_FALSE(asked->has_value());
  c.spawn(c.fs->abandon());
  REQUIRE(c.world.runUntil([&] { return asked->has_value(); }, 1s));
  CHECK_FALSE(**asked);
}

TEST_CASE("pages: pages that may be written through a mapping are filled under the write lease") {
  FakeCluster c;
  auto h = c.create("f");  // O_RDWR
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "text"));
  auto recallAll = [&] {
    const size_t before = c.mds.leaseReturns;
    c.mds.recall("f");
    REQUIRE(c.world.runUntil([&] { return c.mds.leaseReturns > before; }, 1s));
  };
  recallAll();
  CHECK(c.read(h, 0, 10) == "text");
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::READ);  // no page is filled
  recallAll();
  CHECK(c.run(c.fs->read(h, 0, 4096, {.intoPages = true})));
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::WRITE);
  c.run(c.fs->release(std::exchange(h, nullptr)));
  recallAll();
  auto reader = c.run(c.fs->open(ino, O_RDONLY));
  REQUIRE(reader);
  CHECK(c.run(c.fs->read(reader->handle, 0, 4096, {.intoPages = true})));
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::READ);
  // Pages are cached without the write lease. They must be dropped before a process can map them
  // writable, however many open the file at once.
  c.mds.openBringsWrite = false;
  size_t drops = 0;
  Event dropped(c.env.reactor);
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached what) {
    drops += what == KernelCache::Cached::kPages;
    return dropped.wait();
  };
  std::vector<Filesystem::Opened> writers;
  for (int i = 0; i < 2; ++i)
    c.spawn(
        [](FakeCluster& cluster, InodeId file, std::vector<Filesystem::Opened>& out) -> Task<void> {
          auto opened = co_await cluster.fs->open(file, O_RDWR);
          CHECK(opened);
          if (opened) out.push_back(std::move(*opened));
        }(c, ino, writers));
  c.world.run(1s);
  CHECK(drops == 1);
  CHECK(writers.empty());
  dropped.set();
  REQUIRE(c.world.runUntil([&] { return writers.size() == 2; }, 1s));
  CHECK(drops == 1);
  CHECK(c.run(c.fs->read(reader->handle, 0, 4096, {.intoPages = true})));
  CHECK(c.mds.leases.at(ino.value) == schema::Lease::WRITE);  // for any reader
  for (auto& o : writers) c.run(c.fs->release(std::exchange(o.handle, nullptr)));
  c.run(c.fs->release(std::exchange(reader->handle, nullptr)));
}

TEST_CASE("pages: what was written into mapped pages goes out under the lease that goes") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  const InodeId ino = inoOf(c, "f");
  REQUIRE(c.write(h, 0, "old text"));
  auto put = [&](uint64_t at, const std::string& text, Writing how) {
    return c.fs->write(h, at, c.bytes(text), how);
  };
  size_t drops = 0;
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached what) -> Task<void> {
    CHECK(what == KernelCache::Cached::kPages);
    CHECK(c.mds.leases.contains(ino.value));
    ++drops;
    CHECK(co_await put(0, "MAPPED", {.fromMapping = true}));
    AttrChange change;
    change.size = 8;
    CHECK(co_await c.fs->setattr(ino, change));
    CHECK(co_await put(6, "!", {.intoPages = true}));  // it has locked a page that the drop needs
  };
  c.mds.recall("f", true);
  REQUIRE(c.world.runUntil([&] { return c.mds.leaseReturns == 1; }, 1s));
  CHECK(drops == 1);
  c.kernelCache().onForget = {};
  CHECK(c.stored("f") == "MAPPED!t");
  CHECK(c.mds.leaseRequests == 0);
}

TEST_CASE("pages: a recall waits until a write during its drop has dropped its own pages") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  const std::string page(pageBytes(), 'w');
  Event pageGone(c.env.reactor);
  size_t ownDrops = 0, replies = 0;
  c.kernelFiles().onUnkeptWrite = [&](InodeId, uint64_t from, uint64_t to) {
    CHECK((from == 0 && to == page.size()));
    ++ownDrops;
    return pageGone.wait();
  };
  const auto writePage = [&]() -> Task<void> {
    CHECK(co_await c.fs->write(h, 0, c.bytes(page + "tail"), {.intoPages = true}));
    ++replies;
  };
  c.run(writePage());
  CHECK(ownDrops == 0);
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) -> Task<void> {
    c.spawn(writePage());
    co_await sleepFor(c.env.reactor, 10ms);
  };
  c.mds.recall("f");
  c.world.run(500ms);
  CHECK(ownDrops == 1);
  CHECK(replies == 1);
  c.world.run(1s);
  CHECK(replies == 2);  // the drop may be waiting for a thread that only this reply frees
  CHECK(c.mds.leaseReturns == 0);
  CHECK(c.run(c.fs->write(h, 0, c.bytes("MAPPED"), {.fromMapping = true})));
  c.kernelCache().onForget = {};
  pageGone.set();
  REQUIRE(c.world.runUntil([&] { return c.mds.leaseReturns == 1; }, 1s));
  CHECK(c.stored("f") == "MAPPED" + page.substr(6) + "tail");
  CHECK(c.mds.leaseRequests == 0);
}

TEST_CASE("pages: what mappings have changed under a lease that was lost is not written") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "text"));
  REQUIRE(c.run(c.fs->fsync(h)));
  std::optional<Result<void>> late;
  c.kernelCache().onForget = [&](InodeId, KernelCache::Cached) -> Task<void> {
    late = co_await c.fs->write(h, 0, c.env.buffers.copyOf(std::vector<uint8_t>(4, 'X')),
                                {.fromMapping = true});
  };
  c.mds.expire(c.mds.lastSession);
  REQUIRE(c.run(c.fs->lookup(kRootInode, "f")));
  REQUIRE(c.world.runUntil([&] { return late.has_value(); }, 10s));
  CHECK(late->error().code == Errc::kIo);
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kIo);  // reported once
  CHECK(c.read(h, 0, 10) == "text");
  // Later changes through a mapping fall under the next lease.
  c.kernelCache().onForget = {};
  CHECK(c.run(c.fs->read(h, 0, 4096, {.intoPages = true})));
  CHECK(c.run(c.fs->write(h, 0, c.env.buffers.copyOf(std::vector<uint8_t>(4, 'Y')),
                          {.fromMapping = true})));
  CHECK(c.read(h, 0, 10) == "YYYY");
}

TEST_CASE("pages: a read that a write has overtaken fills its pages with the new data") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "old"));
  REQUIRE(c.run(c.fs->fsync(h)));
  c.eachOsd([](FakeOsd& o) { o.delay = [] { return 200ms; }; });
  auto read = started(c, c.fs->read(h, 0, 4096, {.intoPages = true}));
  REQUIRE(c.run(c.fs->write(h, 0, c.bytes("new"), {.intoPages = true})));
  REQUIRE(c.world.runUntil([&] { return read->has_value(); }, 1s));
  CHECK(join(***read) == "new");
}
