// The session that data requests carry, and their outcome when that session ends.
#include "client/core/chunk_io.h"

#include <fcntl.h>

#include <doctest/doctest.h>

#include "test/unit/client/core/fake_cluster.h"

using namespace cairn;
using namespace cairn::client;
using namespace cairn::client::test;

namespace {

// Counts the requests to OSDs by session, and refuses those of the fenced session.
struct Watch {
  explicit Watch(FakeCluster& c) {
    c.eachOsd([this](FakeOsd& o) {
      o.refuse = [this](schema::OsdRequest::Reader r) {
        ++(r.isWrite() ? writes : others)[r.getSession()];
        return fenced != 0 && r.getSession() == fenced ? Errc::kSessionExpired : Errc::kOk;
      };
    });
  }
  std::map<uint64_t, size_t> writes, others;
  uint64_t fenced = 0;
};

}  // namespace

TEST_CASE("chunk io: every data request names the session") {
  FakeCluster c;
  Watch watch(c);
  auto h = c.create("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(h, 0, pattern(4096, 1)));
  CHECK(c.read(h, 0, 4096) == pattern(4096, 1));
  CHECK(watch.writes == std::map<uint64_t, size_t>{{c.mds.lastSession, 1}});
  CHECK(watch.others == std::map<uint64_t, size_t>{{c.mds.lastSession, 1}});
}

TEST_CASE("chunk io: a write of an expired session is not sent in the next one") {
  FakeCluster c;
  Watch watch(c);
  auto h = c.create("f"), other = c.create("other");
  const uint64_t old = c.mds.lastSession;
  REQUIRE(c.write(h, 0, pattern(3 * kMiB, 1)));
  c.holdWrites();
  c.world.run(1s);
  const size_t sent = watch.writes[old];
  REQUIRE(sent != 0);
  c.mds.expire(old);
  REQUIRE(c.run(c.fs->lookup(kRootInode, "other")));
  REQUIRE(c.mds.lastSession == old + 1);
  c.letWrites();
  CHECK_FALSE(c.run(c.fs->fsync(h)));
  c.world.run(5s);
  CHECK(watch.writes == std::map<uint64_t, size_t>{{old, sent}});
  // The error is reported once; later operations succeed.
  CHECK(c.run(c.fs->fsync(h)));
  REQUIRE(c.write(h, 0, "kept"));
  CHECK(c.run(c.fs->fsync(h)));
  CHECK(watch.writes == std::map<uint64_t, size_t>{{old, sent}, {old + 1, 1}});
}

TEST_CASE("chunk io: who learns from an OSD that its session is fenced asks the MDS at once") {
  FakeCluster c;
  Watch watch(c);
  auto h = c.create("f", O_RDWR | O_DIRECT);
  REQUIRE(c.write(h, 0, pattern(4096, 1)));
  const uint64_t old = c.mds.lastSession;
  c.mds.expire(old);
  watch.fenced = old;
  watch.writes.clear();
  const TimePoint before = c.world.now();
  SUBCASE("a write is lost with the session, and not repeated") {
    CHECK_FALSE(c.write(h, 0, pattern(4096, 2)));
    CHECK(watch.writes == std::map<uint64_t, size_t>{{old, 1}});
    CHECK(c.mds.lastSession == old + 1);
    CHECK(c.read(h, 0, 4096) == pattern(4096, 1));
  }
  SUBCASE("a read goes on in the next session") {
    CHECK(c.read(h, 0, 4096) == pattern(4096, 1));
    CHECK(c.mds.lastSession == old + 1);
  }
  CHECK(c.world.now() - before < 1s);
  REQUIRE(c.write(h, 0, pattern(4096, 3)));
  CHECK(c.read(h, 0, 4096) == pattern(4096, 3));
}

TEST_CASE("chunk io: what is flushed when the session ends is not written in the next one") {
  FakeCluster c;
  Watch watch(c);
  auto h = c.create("f");
  const uint64_t old = c.mds.lastSession;
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (r.isGetattr()) c.mds.expire(old);
    return Fault::kNone;
  };
  // Both replies arrive together: the first starts a flush, the second ends the session.
  struct Racer {
    static Task<void> write(FakeCluster& c, std::shared_ptr<Handle> h) {
      (void)co_await c.fs->lookup(kRootInode, "f");
      CHECK(co_await c.fs->write(h, 0, c.bytes(pattern(kMiB, 1))));
    }
    static Task<void> expire(FakeCluster& c) { (void)co_await c.fs->getattr(kRootInode); }
  };
  c.spawn(Racer::write(c, h));
  c.spawn(Racer::expire(c));
  c.world.run(1s);
  REQUIRE(c.mds.lastSession == old + 1);
  CHECK(watch.writes.empty());
  CHECK(c.run(c.fs->fsync(h)).error().code == Errc::kIo);
}

TEST_CASE(
    "chunk io: a tail is not zeroed in the next session, when others may have written there") {
  FakeCluster c;
  // Its chunk is not among those that come with the lease.
  const uint64_t end = 20 * kChunkSize + 5000;
  auto h = c.create("f");
  REQUIRE(c.write(h, 20 * kChunkSize, std::string(8192, 'x')));
  REQUIRE(c.run(c.fs->fsync(h)));
  FakeFile& f = c.mds.file("f");
  f.size = end;
  f.tailUnclean = true;
  c.remount();
  h = c.open("f");
  const uint64_t old = c.mds.lastSession, chunk = f.chunks.at(20);
  const std::string theirs = "theirs";
  c.mds.fault = [&](schema::MdsRequest::Reader r) {
    if (!r.isChunks() || r.getSession() != old) return Fault::kNone;
    c.mds.expire(old);
    f.tailUnclean = false;
    f.size += theirs.size();
    ++f.dataVersion;
    ++f.changeVersion;
    c.storage.write(chunk, 5000, {reinterpret_cast<const uint8_t*>(theirs.data()), theirs.size()});
    return Fault::kNone;
  };
  CHECK_FALSE(c.write(h, end + 100, "mine"));
  CHECK(c.mds.lastSession == old + 1);
  CHECK(c.count("osd zero") == 0);
  CHECK(c.read(h, end, 100) == theirs);
}

TEST_CASE("chunk io: data crosses a link on which one message takes longer than an attempt") {
  FakeCluster c;
  Watch watch(c);
  for (const char* osd : {"osd1", "osd2", "osd3"}) {
    c.world.network().link("client", osd).bytesPerSec = 250'000;
    c.world.network().link(osd, "client").bytesPerSec = 250'000;
  }
  auto h = c.create("f", O_RDWR | O_DIRECT);
  const std::string data = pattern(kMaxIoBytes, 1);
  auto written = started(c, c.fs->write(h, 0, c.bytes(data)));
  REQUIRE(c.world.runUntil([&] { return written->has_value(); }, 20s));
  REQUIRE(**written);
  auto read = started(c, c.fs->read(h, 0, kMaxIoBytes));
  REQUIRE(c.world.runUntil([&] { return read->has_value(); }, 20s));
  REQUIRE(**read);
  CHECK(join(***read) == data);
  CHECK(watch.others[c.mds.lastSession] == kMaxIoBytes / kPieceSize);
}

TEST_CASE("chunk io: an address at which another OSD answers is reported, and gets no request") {
  FakeCluster c;
  Watch watch(c);
  for (auto& [id, osd] : c.mds.map.osds)
    osd.addr = "osd" + std::to_string(id.value % FakeCluster::kOsds + 1) + ":7000";
  c.remount();
  auto h = c.create("f", O_RDWR | O_DIRECT);
  auto written = started(c, c.fs->write(h, 0, c.bytes(pattern(4096, 1))));
  c.world.run(15s);
  CHECK_FALSE(written->has_value());
  CHECK(watch.writes.empty());
  CHECK(c.world.logText().contains("an OSD is up but unreachable"));
  CHECK(c.world.logText().contains("answers there, not osd."));
}
