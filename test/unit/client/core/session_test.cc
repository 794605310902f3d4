#include "client/core/session.h"

#include <fcntl.h>
#include <linux/falloc.h>

#include <doctest/doctest.h>

#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

TEST_CASE("session: a mutation whose answer was lost is not done twice") {
  FakeCluster c;
  int drops = 3;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    return r.isMutate() && drops-- > 0 ? Fault::kDropAfter : Fault::kNone;
  };
  auto made = c.run(c.fs->mkdir(kRootInode, "a", 0755, {}));
  REQUIRE(made);  // and not kExists
  CHECK(c.mds.executed["make"] == 1);
  CHECK(c.mds.received["repeated"] == 3);
}

TEST_CASE("session: a request that never arrived is sent again") {
  FakeCluster c;
  int drops = 3;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    return r.isMutate() && drops-- > 0 ? Fault::kDropBefore : Fault::kNone;
  };
  CHECK(c.run(c.fs->mkdir(kRootInode, "a", 0755, {})));
  CHECK(c.mds.executed["make"] == 1);
}

TEST_CASE("session: after a reconnect the open files are told before anything else") {
  FakeCluster c;
  auto h = c.create("f");
  uint64_t ino = c.mds.names["f"];
  c.mds.reclaims.clear();
  size_t before = c.events.size();
  int drops = 1;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    return r.isLookup() && drops-- > 0 ? Fault::kDropBefore : Fault::kNone;
  };
  CHECK(c.run(c.fs->lookup(kRootInode, "f")));
  auto other = c.open("f");
  REQUIRE(c.mds.reclaims.size() == 1);
  CHECK(c.mds.reclaims[0] == std::set<uint64_t>{ino});
  CHECK(c.indexOf("mds reclaim", before) < c.indexOf("mds open", before));
}

TEST_CASE("session: a file that was created across a reconnect is open at the MDS") {
  FakeCluster c;
  int drops = 1;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    return r.isMutate() && r.getMutate().isMake() && drops-- > 0 ? Fault::kDropAfter : Fault::kNone;
  };
  size_t before = c.events.size();
  auto h = c.create("f");
  CHECK(c.indexOf("mds open", c.indexOf("mds reclaim 0", before)) != SIZE_MAX);
}

TEST_CASE("session: what was answered is acknowledged") {
  FakeCluster c;
  for (int i = 0; i < 5; ++i) REQUIRE(c.run(c.fs->mkdir(kRootInode, std::to_string(i), 0755, {})));
  CHECK(c.mds.ackedBelow == 5);
}

TEST_CASE("session: what was answered behind a mutation that is not is acknowledged too") {
  FakeCluster c;
  uint64_t stuck = 0;
  std::vector<std::pair<uint64_t, uint64_t>> answered;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (!r.isMutate()) return Fault::kNone;
    if (stuck == 0) stuck = r.getSeq();
    if (r.getSeq() == stuck) return Fault::kRefuse;
    answered.clear();
    for (auto range : r.getAnswered()) answered.emplace_back(range.getFrom(), range.getTo());
    return Fault::kNone;
  };
  std::optional<Result<Attr>> got;
  struct Runner {
    static Task<void> mkdir(Filesystem& fs, std::optional<Result<Attr>>& out) {
      out = co_await fs.mkdir(kRootInode, "stuck", 0755, {});
    }
  };
  c.spawn(Runner::mkdir(*c.fs, got));
  c.world.run(100ms);
  REQUIRE(stuck != 0);
  for (int i = 0; i < 50; ++i) REQUIRE(c.run(c.fs->mkdir(kRootInode, std::to_string(i), 0755, {})));
  CHECK(answered == std::vector{std::pair(stuck + 1, stuck + 50)});
  CHECK(c.mds.ackedBelow == stuck);
  c.mds.fault = nullptr;
  c.world.run(30s);
  REQUIRE(got);
  CHECK(*got);
}

TEST_CASE("session: final answers reach the caller") {
  FakeCluster c;
  REQUIRE(c.run(c.fs->mkdir(kRootInode, "a", 0755, {})));
  CHECK(c.run(c.fs->mkdir(kRootInode, "a", 0755, {})).error().code == Errc::kExists);
  CHECK(c.run(c.fs->lookup(kRootInode, "b")).error().code == Errc::kNotFound);
}

TEST_CASE("session: an expired session loses dirty data aloud, and the mount goes on") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto dirty = c.create("dirty"), other = c.open("dirty"), clean = c.create("clean");
  REQUIRE(c.write(dirty, 0, "lost"));
  uint64_t old = c.mds.lastSession;
  c.mds.expire(old);
  REQUIRE(c.run(c.fs->lookup(kRootInode, "clean")));
  CHECK(c.mds.lastSession == old + 1);
  CHECK(c.run(c.fs->fsync(dirty)).error().code == Errc::kIo);
  CHECK(c.run(c.fs->fsync(dirty)));  // once
  CHECK(c.run(c.fs->fsync(other)).error().code == Errc::kIo);
  CHECK(c.run(c.fs->fsync(clean)));
  // Both inodes are open in the new session, and work.
  CHECK(c.mds.reclaims.back() == std::set<uint64_t>{c.mds.names["dirty"], c.mds.names["clean"]});
  REQUIRE(c.write(dirty, 0, "kept"));
  CHECK(c.run(c.fs->fsync(dirty)));
  CHECK(c.stored("dirty") == "kept");
  bool seen = false;
  c.eachOsd([&](FakeOsd& o) { seen = seen || o.clientSession == old + 1; });
  CHECK(seen);
}

TEST_CASE("session: what was on its way when a session expired is not there in the next") {
  FakeCluster c(1, {.mds = {}, .flushAge = 100ms});
  auto h = c.create("f"), log = c.open("f", O_WRONLY | O_APPEND);
  REQUIRE(c.write(h, 0, "text"));
  REQUIRE(c.run(c.fs->fsync(h)));
  c.mds.fault = [](schema::MdsRequest::Reader r) {
    return r.isMutate() && r.getMutate().isAllocChunks() ? Fault::kRefuse : Fault::kNone;
  };
  REQUIRE(c.write(h, kChunkSize, "lost"));
  c.world.run(1s);  // its flush waits for a chunk
  c.mds.expire(c.mds.lastSession);
  REQUIRE(c.run(c.fs->lookup(kRootInode, "f")));
  CHECK(c.run(c.fs->getattr(inoOf(c, "f")))->size == 4);
  CHECK(c.write(log, 0, "x").error().code == Errc::kIo);  // reported
  REQUIRE(c.write(log, 0, "more"));
  c.mds.fault = nullptr;
  (void)c.run(c.fs->fsync(log));
  CHECK(c.stored("f") == "textmore");
}

TEST_CASE("session: what a closed file has lost is not in its pages when it is opened again") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "lost"));
  c.holdWrites();
  c.run(c.fs->release(std::exchange(h, nullptr)));
  c.mds.expire(c.mds.lastSession);
  REQUIRE(c.run(c.fs->lookup(kRootInode, "f")));
  c.letWrites();
  const auto first = c.reopen(inoOf(c, "f"));
  CHECK_FALSE(first.dataUnchanged);
  (void)c.read(first.handle, 0, 1);
  CHECK(c.reopen(inoOf(c, "f")).dataUnchanged);
}

// Another writer of this mount may have the lease by then, and another mount may have changed the
// file in between.
TEST_CASE("session: what only a lease's holder may send is not sent again in the next session") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  for (uint64_t i = 0; i < 3; ++i) REQUIRE(c.write(h, i * kChunkSize, std::string(8192, 'x')));
  REQUIRE(c.run(c.fs->fsync(h)));
  uint64_t old = c.mds.lastSession;
  const auto holders = [](schema::Mutation::Reader m) {
    return m.isCommitWrite() || m.isTailCleaned() || m.isRemoveChunks() || m.isSetattr();
  };
  bool leased = false;
  int sent = 0, early = 0;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (r.isLease()) leased = true;
    if (!r.isMutate() || !holders(r.getMutate())) return Fault::kNone;
    ++sent;
    if (r.getSession() == old) c.mds.expire(old);
    if (r.getSession() != old && !leased) ++early;
    return Fault::kNone;
  };
  AttrChange change;
  SUBCASE("the commit of what was written") {
    REQUIRE(c.write(h, 2 * kChunkSize + 8192, "more"));
    CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kIo);
  }
  SUBCASE("a truncation, which is done under the next lease") {
    change.size = 5000;
    CHECK(c.run(c.fs->setattr(inoOf(c, "f"), change))->size == 5000);
  }
  SUBCASE("a hole") {
    CHECK_FALSE(
        c.run(c.fs->fallocate(h, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2 * kChunkSize)));
  }
  SUBCASE("that the tail is clean") {
    FakeFile& f = c.mds.file("f");
    f.size = 5000;
    f.tailUnclean = true;
    c.remount();
    h = c.open("f");
    old = c.mds.lastSession;
    CHECK_FALSE(c.write(h, 9000, "end"));
  }
  c.world.run(1s);
  CHECK(sent > 0);
  CHECK(early == 0);
}

TEST_CASE("session: a commit that fails with its session leaves alone what the next one has") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f"), direct = c.open("f", O_RDWR | O_DIRECT);
  FakeFile& f = c.mds.file("f");
  const uint64_t old = c.mds.lastSession;
  REQUIRE(c.write(h, 0, std::string(8192, 'x')));
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (r.getSession() != old || !r.isMutate() || !r.getMutate().isCommitWrite())
      return Fault::kNone;
    c.mds.expire(old);
    // Another client has emptied the file.
    for (const auto& [index, chunk] : f.chunks) c.mds.onChunkGone(chunk);
    f.chunks.clear();
    ++f.dataVersion;
    ++f.changeVersion;
    return Fault::kNone;
  };
  auto done = started(c, c.fs->fsync(h));
  REQUIRE(c.world.runUntil([&] { return c.mds.lastSession != old; }, 5s));
  CHECK_FALSE(c.write(direct, 0, "told"));
  REQUIRE(c.write(direct, 0, "new"));
  REQUIRE(c.world.runUntil([&] { return done->has_value(); }, 5s));
  CHECK((*done)->error().code == Errc::kIo);
  CHECK(f.size == 3);
  CHECK(c.stored("f") == "new");
}

TEST_CASE("session: a mutation that nobody wants any more is done by then, or not at all") {
  for (const Fault fault : {Fault::kRefuse, Fault::kDropBefore, Fault::kDropAfter}) {
    CAPTURE(static_cast<int>(fault));
    bool gone = false;
    FakeCluster c;
    (void)c.create("f");
    bool away = true;
    c.mds.fault = [&](schema::MdsRequest::Reader r) {
      return away && r.isMutate() ? fault : Fault::kNone;
    };
    auto removed = started(c, c.fs->unlink(kRootInode, "f").unless(gone));
    c.world.run(5s);
    gone = true;
    away = false;
    const bool done = fault == Fault::kDropAfter;
    if (!done) (void)c.create("successor");
    REQUIRE(c.world.runUntil([&] { return removed->has_value(); }, 5s));
    CHECK((*removed)->has_value() == done);
    CHECK(c.mds.names.contains("f") == !done);
    CHECK(c.mds.executed["remove"] == (done ? 1 : 0));
  }
}

TEST_CASE("session: a mutation that is still wanted keeps its connection") {
  const bool gone = false;
  FakeCluster c;
  (void)c.create("f");
  int sent = 0;
  c.mds.delay = 200ms;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    sent += r.isMutate() && r.getMutate().isRemove();
    return Fault::kNone;
  };
  auto removed = started(c, c.fs->unlink(kRootInode, "f").unless(gone));
  c.world.run(100ms);
  REQUIRE(c.run([](Filesystem& fs) -> Task<Result<void>> {
    fs.withdrawMutations();
    co_return Result<void>{};
  }(*c.fs)));
  REQUIRE(c.world.runUntil([&] { return removed->has_value(); }, 5s));
  CHECK(**removed);
  CHECK(sent == 1);
}

TEST_CASE("session: the time of a lost write does not hide later ones") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "old"));
  REQUIRE(c.run(c.fs->fsync(h)));
  const uint64_t old = c.mds.lastSession;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (r.getSession() == old && r.isMutate() && r.getMutate().isCommitWrite()) c.mds.expire(old);
    return Fault::kNone;
  };
  REQUIRE(c.write(h, 0, "new"));
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kIo);
  AttrChange t;
  t.mtime = AttrChange::Time{false, 12345};
  CHECK(c.run(c.fs->setattr(inoOf(c, "f"), t))->mtimeNs == 12345);
}

TEST_CASE("session: keepalives go on while nothing happens, and bring the map") {
  FakeCluster c;
  uint64_t beats = 0;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    beats += r.isKeepalive();
    return Fault::kNone;
  };
  c.world.run(10s);
  CHECK(beats >= 18);  // a quarter of the lease of 2 s
  CHECK(beats <= 21);
}

TEST_CASE("session: a mount fails within its patience when nobody answers, with the reason") {
  FakeCluster c(1, {}, false);
  c.options.mds = {{"nowhere", 1}};
  auto before = c.world.now();
  auto mounted = c.run(Filesystem::mount(c.env, c.options, {}));
  REQUIRE_FALSE(mounted);
  CHECK(mounted.error().code == Errc::kUnavailable);
  CHECK(mounted.error().message.find("nowhere:1") != std::string::npos);
  CHECK(c.world.now() - before < 15s);
}

TEST_CASE("session: of several addresses the one that answers is used") {
  FakeCluster c(1, {}, false);
  c.options.mds = {{"nowhere", 1}, {"mds", 6000}};
  auto mounted = c.run(Filesystem::mount(c.env, c.options, {}));
  REQUIRE(mounted);
  CHECK(c.run((*mounted)->unmount()));
  CHECK(c.count("mds session closed") == 1);
}

TEST_CASE("session: with a request timeout operations fail rather than wait for ever") {
  FakeCluster c(1, {.mds = {}, .requestTimeout = 2s});
  c.mds.fault = [](schema::MdsRequest::Reader) { return Fault::kRefuse; };
  auto before = c.world.now();
  CHECK(c.run(c.fs->lookup(kRootInode, "a")).error().code == Errc::kIo);
  CHECK(c.world.now() - before < 4s);
}

TEST_CASE("session: abandoning ends operations that wait") {
  FakeCluster c;
  c.mds.fault = [](schema::MdsRequest::Reader) { return Fault::kRefuse; };
  std::optional<Result<Attr>> got;
  struct Runner {
    static Task<void> lookup(Filesystem& fs, std::optional<Result<Attr>>& out) {
      out = co_await fs.lookup(kRootInode, "a");
    }
  };
  c.spawn(Runner::lookup(*c.fs, got));
  c.world.run(5s);
  CHECK_FALSE(got);
  c.run(c.fs->abandon());
  REQUIRE(got);
  CHECK(got->error().code == Errc::kCanceled);
  CHECK(c.run(c.fs->lookup(kRootInode, "a")).error().code == Errc::kCanceled);
}
