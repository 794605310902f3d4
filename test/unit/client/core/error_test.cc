// How the client retries or reports failures.
#include <fcntl.h>
#include <linux/falloc.h>

#include <doctest/doctest.h>

#include "client/core/error_seq.h"
#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

TEST_CASE("errors: each handle learns once of each incident; later handles of untold ones only") {
  ErrorSeq seq;
  ErrorSeq::Seen a = seq.sample(), b = seq.sample();
  CHECK_FALSE(seq.atSync(a));
  seq.record(Error(Errc::kIo));
  seq.record(Error(Errc::kNoSpace));  // of the same incident
  CHECK(seq.atWrite(a));
  CHECK_FALSE(seq.atWrite(a));
  ErrorSeq::Seen later = seq.sample();
  CHECK(seq.atSync(a)->code == Errc::kNoSpace);
  CHECK_FALSE(seq.atSync(a));
  CHECK(seq.atSync(b));
  CHECK(seq.atSync(later));
  ErrorSeq::Seen latest = seq.sample();
  CHECK_FALSE(seq.atSync(latest));
  seq.record(Error(Errc::kIo));
  CHECK(seq.atSync(a));
  CHECK_FALSE(seq.atWrite(a));
}

TEST_CASE("errors: a failed background flush is told by fsync and close, whoever else was told") {
  FakeCluster c;
  auto a = c.create("f"), b = c.open("f"), reader = c.open("f", O_RDONLY);
  bool full = true;
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [&](schema::OsdRequest::Reader r) {
      return full && r.isWrite() ? Errc::kNoSpace : Errc::kOk;
    };
  });
  REQUIRE(c.write(a, 0, pattern(2 * kMiB, 1)));
  c.world.run(10s);
  full = false;
  SUBCASE("a write, which may be the second half of a write(2) that returns what the first did") {
    CHECK(c.write(a, 0, "x").error().code == Errc::kNoSpace);
    CHECK(c.write(a, 0, ""));
  }
  SUBCASE("a copy, likewise") {
    REQUIRE(c.write(c.create("source"), 0, "x"));
    auto source = c.open("source", O_RDONLY);
    CHECK(c.run(c.fs->copyRange(source, 0, a, 0, 1)).error().code == Errc::kNoSpace);
  }
  SUBCASE("an extension, which would turn the lost data into zeros") {
    CHECK_FALSE(c.write(a, 0, "x"));
    AttrChange longer;
    longer.size = 2 * kMiB;
    longer.through = a;
    CHECK(c.run(c.fs->setattr(inoOf(c, "f"), longer)).error().code == Errc::kNoSpace);
  }
  SUBCASE("a process that was forked, and has closed its copy of the descriptor") {
    CHECK(c.run(c.fs->flush(a)).error().code == Errc::kNoSpace);
  }
  CHECK(c.run(c.fs->flush(a)).error().code == Errc::kNoSpace);
  CHECK(c.run(c.fs->fsync(a)).error().code == Errc::kNoSpace);
  CHECK(c.run(c.fs->fsync(a)));
  CHECK(c.run(c.fs->flush(a)));
  CHECK(c.run(c.fs->flush(b)).error().code == Errc::kNoSpace);
  CHECK(c.run(c.fs->flush(reader)));
  // Nothing of it counts as written.
  CHECK(c.mds.file("f").size == 0);
  REQUIRE(c.write(a, 0, "works"));
  REQUIRE(c.run(c.fs->fsync(a)));
  CHECK(c.stored("f") == "works");
}

TEST_CASE("errors: what is put into a chunk that is lost fails, until the file is cut") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, pattern(10000, 1)));
  REQUIRE(c.run(c.fs->fsync(h)));
  c.storage.chunks.clear();
  const auto lost = [](const auto& result) { return result.error().code == Errc::kCorrupt; };
  REQUIRE(c.write(h, 10000, "more"));
  CHECK(lost(c.run(c.fs->fsync(h))));
  CHECK(lost(c.run(c.fs->fallocate(h, 0, 0, 20000))));
  CHECK(lost(c.run(c.fs->fallocate(h, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 5000))));
  CHECK(lost(c.write(c.open("f", O_WRONLY | O_SYNC), 0, "x")));
  CHECK(c.storage.chunks.empty());
  SUBCASE("to nothing") {
    AttrChange change;
    change.size = 0;
    REQUIRE(c.run(c.fs->setattr(inoOf(c, "f"), change)));
  }
  SUBCASE("by a hole over all of the chunk") {
    REQUIRE(c.run(c.fs->fallocate(h, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, kChunkSize)));
  }
  REQUIRE(c.write(h, 0, "anew"));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.read(h, 0, 4) == "anew");
}

TEST_CASE("errors: where room is scarce each write says itself that there is none") {
  FakeCluster c(1, {.mds = {}, .flushAge = 1h});
  const auto osdSays = [&](bool scarce, Errc refused) {
    c.eachOsd([&](FakeOsd& o) {
      o.nearlyFull = scarce;
      o.refuse = [=](schema::OsdRequest::Reader r) { return r.isWrite() ? refused : Errc::kOk; };
    });
  };
  const auto onDisk = [&](const std::string& name, size_t bytes) {
    const auto& chunks = c.mds.file(name).chunks;
    if (chunks.empty()) return std::string();
    const auto got = c.storage.read(chunks.at(0), 0, roundUp(bytes, kBlockSize));
    return std::string(got.begin(), got.begin() + static_cast<ptrdiff_t>(bytes));
  };
  const std::string piece = pattern(100'000, 1);
  auto h = c.create("f"), other = c.create("other");
  REQUIRE(c.write(h, 0, piece));
  REQUIRE(c.write(other, 0, piece));
  CHECK(c.storage.chunks.empty());
  SUBCASE("an OSD says so, with the answer to what had to be stored") {
    osdSays(true, Errc::kOk);
    REQUIRE(c.run(c.fs->fsync(h)));
  }
  SUBCASE("the MDS says so") {
    c.mds.nearlyFull = kPool;
    c.world.run(3s);
  }
  // Data buffered earlier is flushed too, before other writers use up the space.
  REQUIRE(c.write(h, piece.size(), piece));
  CHECK(onDisk("f", 2 * piece.size()) == piece + piece);
  CHECK(c.mds.file("f").size < 2 * piece.size());
  REQUIRE(c.world.runUntil([&] { return onDisk("other", piece.size()) == piece; }, 1s));
  osdSays(true, Errc::kNoSpace);
  CHECK(c.write(h, 2 * piece.size(), piece).error().code == Errc::kNoSpace);
  CHECK(c.run(c.fs->fsync(h)));
  CHECK(c.mds.file("f").size == 2 * piece.size());
  // Space is free again, and the client learns it without asking.
  osdSays(false, Errc::kOk);
  c.mds.nearlyFull.reset();
  c.world.run(15s);
  REQUIRE(c.write(h, 2 * piece.size(), piece));
  CHECK(onDisk("f", 3 * piece.size()) != piece + piece + piece);
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.stored("f") == piece + piece + piece);
}

TEST_CASE("errors: of what found no room nothing is there when the file grows over it") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_DIRECT);
  const std::string head = pattern(5000, 1);
  REQUIRE(c.write(h, 0, head));
  bool full = true;
  c.eachOsd([&](FakeOsd& o) {
    // The first piece of two finds room.
    o.refuse = [&](schema::OsdRequest::Reader r) {
      return full && r.isWrite() && r.getWrite().getOffset() >= kMiB ? Errc::kNoSpace : Errc::kOk;
    };
  });
  CHECK(c.write(h, 5000, pattern(kMiB, 2)).error().code == Errc::kNoSpace);
  full = false;
  REQUIRE(c.write(h, 2 * kMiB, "end"));
  const std::string all = c.stored("f");
  CHECK(all == head + std::string(2 * kMiB - 5000, '\0') + "end");
}

TEST_CASE("errors: the stored part of a refused flush is not there when the file grows over it") {
  FakeCluster c;
  auto h = c.create("f");
  const std::string head = pattern(4096, 1), lost = pattern(8192, 2);
  REQUIRE(c.write(h, 0, head));
  REQUIRE(c.run(c.fs->fsync(h)));
  int dropped = 0;
  c.kernelFiles().onDataChanged = [&](InodeId) { ++dropped; };
  c.eachOsd([&](FakeOsd& o) {
    // With an erasure code, some stripes of one request can find room.
    o.refuse = [&](schema::OsdRequest::Reader r) {
      if (r.isZero()) CHECK(dropped == 0);  // a read could still cache the lost bytes again
      if (!r.isWrite()) return Errc::kOk;
      c.storage.write(r.getWrite().getChunk(), 4096, std::vector<uint8_t>(4096, 2));
      return Errc::kNoSpace;
    };
  });
  REQUIRE(c.write(h, 4096, lost));
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kNoSpace);
  AttrChange longer;
  longer.size = 3 * 4096;
  REQUIRE(c.run(c.fs->setattr(inoOf(c, "f"), longer)));
  CHECK(c.stored("f") == head + std::string(8192, '\0'));
}

TEST_CASE("errors: what has no room together is stored as far as there is some") {
  FakeCluster c;
  auto h = c.create("f");
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [](schema::OsdRequest::Reader r) {
      const bool large = r.isWrite() && r.getWrite().getLength() > kMiB;
      const bool last = r.isWrite() && r.getWrite().getOffset() == 39 * kMiB;
      return large || last ? Errc::kNoSpace : Errc::kOk;
    };
  });
  const std::string all = pattern(40 * kMiB, 1);
  REQUIRE(c.write(h, 0, all));
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kNoSpace);
  CHECK(c.run(c.fs->fsync(h)));
  CHECK(c.mds.file("f").size == 39 * kMiB);
  CHECK(c.stored("f") == all.substr(0, 39 * kMiB));
}

TEST_CASE("errors: a lost write hides no later time, and a half-done one is told") {
  FakeCluster c;
  auto h = c.create("f"), direct = c.open("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(direct, 0, pattern(2 * kMiB, 1)));
  REQUIRE(c.run(c.fs->fsync(direct)));
  uint32_t from = 0;
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [&](schema::OsdRequest::Reader r) {
      return r.isWrite() && r.getWrite().getOffset() >= from ? Errc::kNoSpace : Errc::kOk;
    };
  });
  SUBCASE("buffered") {
    int changed = 0;
    c.kernelFiles().onDataChanged = [&](InodeId) { ++changed; };
    REQUIRE(c.write(h, 0, "x"));
    CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kNoSpace);
    CHECK(changed == 1);  // the kernel has the lost byte in its pages
    AttrChange change;
    change.mtime = AttrChange::Time{false, 12345};
    CHECK(c.run(c.fs->setattr(inoOf(c, "f"), change))->mtimeNs == 12345);
  }
  SUBCASE("through") {
    from = kMiB;
    const uint64_t before = c.mds.file("f").dataVersion;
    CHECK(c.write(direct, kMiB - 4096, pattern(8192, 2)).error().code == Errc::kNoSpace);
    REQUIRE(c.run(c.fs->fsync(direct)));
    CHECK(c.mds.file("f").dataVersion > before);  // others have the old bytes cached
  }
}

TEST_CASE("errors: a direct write fails by itself") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_DIRECT);
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [&](schema::OsdRequest::Reader r) { return r.isWrite() ? Errc::kIo : Errc::kOk; };
  });
  CHECK(c.write(h, 0, pattern(4096, 1)).error().code == Errc::kIo);
  CHECK(c.run(c.fs->fsync(h)));
  CHECK(c.run(c.fs->getattr(InodeId{c.mds.names["f"]}))->size == 0);
}

TEST_CASE("errors: no space for a chunk at the MDS is an error of the flush") {
  FakeCluster c;
  auto h = c.create("f");
  c.mds.refuse = [](schema::Mutation::Reader m) {
    return m.isAllocChunks() ? Errc::kNoSpace : Errc::kOk;
  };
  REQUIRE(c.write(h, 5 * kChunkSize, "x"));
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kNoSpace);
}

TEST_CASE("errors: a stale map is fetched and the write done at the new primary") {
  FakeCluster c;
  auto h = c.create("f");
  c.movePrimaries();  // the client is not notified
  REQUIRE(c.write(h, 0, pattern(3 * kMiB, 1)));
  auto before = c.world.now();
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.world.now() - before < 1s);
  CHECK(c.stored("f") == pattern(3 * kMiB, 1));
  CHECK(c.read(h, 0, 4096) == pattern(3 * kMiB, 1).substr(0, 4096));
}

TEST_CASE("errors: when the map changes, whoever waits for a dead OSD goes to its successor") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "before"));
  REQUIRE(c.run(c.fs->fsync(h)));
  for (size_t i = 1; i <= FakeCluster::kOsds; ++i)
    c.world.network().cut("client", "osd" + std::to_string(i));
  REQUIRE(c.write(h, 0, "after!"));
  auto done = started(c, c.fs->fsync(h));
  c.world.run(2s);
  CHECK_FALSE(done->has_value());
  c.world.network().heal("client", "osd2");
  c.world.network().heal("client", "osd3");
  // osd1 is declared dead.
  c.mds.map.epoch.value++;
  c.mds.map.osds[OsdId{1}].up = false;
  for (auto& pg : c.mds.map.pools[kPool].pgs) {
    pg.epoch = c.mds.map.epoch;
    pg.osds = {OsdId{2}, OsdId{3}};
  }
  c.mds.pushMap();
  REQUIRE(c.world.runUntil([&] { return done->has_value(); }, 5s));
  CHECK(**done);
  CHECK(c.stored("f") == "after!");
}

TEST_CASE("errors: data that is damaged on the way is read again; damage at the OSD is told") {
  FakeCluster c;
  auto h = c.create("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(h, 0, pattern(8192, 1)));
  c.eachOsd([](FakeOsd& o) { o.damageReads = 2; });
  CHECK(c.read(h, 0, 8192) == pattern(8192, 1));
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [&](schema::OsdRequest::Reader r) {
      return r.isRead() ? Errc::kCorrupt : Errc::kOk;
    };
  });
  CHECK(c.run(c.fs->read(h, 0, 8192)).error().code == Errc::kCorrupt);
}

TEST_CASE("errors: a chunk that another client's truncation took away is asked for again") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, pattern(8192, 1)));
  REQUIRE(c.run(c.fs->fsync(h)));
  auto& f = c.mds.file("f");
  c.mds.onChunkGone(f.chunks[0]);
  f.chunks.clear();
  f.size = 0;
  ++f.dataVersion;
  ++f.changeVersion;
  REQUIRE(c.write(h, 0, "new"));
  REQUIRE(c.run(c.fs->fsync(h)));
  CHECK(c.stored("f") == "new");
}

TEST_CASE("errors: an inode that is gone is reported, not retried") {
  FakeCluster c;
  auto h = c.create("f");
  REQUIRE(c.write(h, 0, "x"));
  c.mds.files.clear();
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kStale);
  CHECK(c.run(c.fs->fsync(h)));
}

TEST_CASE("an error after an early close is reported by sync, and stops a rename over a file") {
  Options options;
  options.closeWaits = false;
  FakeCluster c(1, options);
  c.create("good");
  auto h = c.create("new");
  c.eachOsd([](FakeOsd& osd) { osd.refuse = [](auto) { return Errc::kIo; }; });
  REQUIRE(c.write(h, 0, "data"));
  CHECK(c.run(c.fs->flush(h)));
  c.run(c.fs->release(h));
  CHECK_FALSE(c.run(c.fs->sync()));
  CHECK(c.run(c.fs->sync()));
  auto renamed = c.run(c.fs->rename(kRootInode, "new", kRootInode, "good", 0));
  REQUIRE_FALSE(renamed);
  CHECK(renamed.error().code == Errc::kIo);
}

TEST_CASE("an error does not stop a rename after the file was truncated and written again") {
  Options options;
  options.closeWaits = false;
  FakeCluster c(1, options);
  c.create("good");
  auto h = c.create("new");
  c.eachOsd([](FakeOsd& osd) { osd.refuse = [](auto) { return Errc::kIo; }; });
  REQUIRE(c.write(h, 0, "data"));
  CHECK_FALSE(c.run(c.fs->sync()));
  CHECK_FALSE(c.run(c.fs->flush(h)));
  c.eachOsd([](FakeOsd& osd) { osd.refuse = {}; });
  auto again = c.run(c.fs->open(c.run(c.fs->lookup(kRootInode, "new"))->ino, O_WRONLY | O_TRUNC));
  REQUIRE(again);
  REQUIRE(c.write(again->handle, 0, "data"));
  // The rename reaches the fake MDS, which does not implement it.
  CHECK(c.run(c.fs->rename(kRootInode, "new", kRootInode, "good", 0)).error().code ==
        Errc::kNotSupported);
}

TEST_CASE("errors: a program that writes on after an error can extend the file without an fsync") {
  FakeCluster c;
  auto h = c.create("f");
  c.eachOsd(
      [](FakeOsd& o) { o.refuse = [](auto r) { return r.isWrite() ? Errc::kIo : Errc::kOk; }; });
  REQUIRE(c.write(h, 0, "lost"));
  c.world.run(10s);
  c.eachOsd([](FakeOsd& o) { o.refuse = [](auto) { return Errc::kOk; }; });
  REQUIRE_FALSE(c.write(h, 0, "told"));
  AttrChange change;
  change.through = h;
  change.size = 0;
  SUBCASE("by a write") {
    REQUIRE(c.write(h, 0, "again"));
  }
  SUBCASE("by emptying it") {
    REQUIRE(c.run(c.fs->setattr(inoOf(c, "f"), change)));
  }
  change.size = kMiB;
  CHECK(c.run(c.fs->setattr(inoOf(c, "f"), change)));
}

TEST_CASE("errors: after a copy that a failed flush has cut short, the next copy fails") {
  FakeCluster c(1, {.mds = {}, .writeBufferBytes = 4 * kMiB});
  constexpr uint64_t kLength = 24 * kMiB;
  auto source = c.create("source"), target = c.create("target");
  REQUIRE(c.write(source, 0, pattern(kLength, 1)));
  REQUIRE(c.run(c.fs->fsync(source)));
  int refusals = 1;
  c.eachOsd([&](FakeOsd& o) {
    o.refuse = [&](schema::OsdRequest::Reader r) {
      return r.isWrite() && refusals-- > 0 ? Errc::kIo : Errc::kOk;
    };
  });
  const auto copied = c.run(c.fs->copyRange(source, 0, target, 1, kLength));  // too odd to clone
  REQUIRE(copied);
  REQUIRE(*copied < kLength);
  CHECK_FALSE(c.run(c.fs->copyRange(source, *copied, target, 1 + *copied, 1)));
}
