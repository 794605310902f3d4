// A request that a mount has given up can still take effect. That must not lose later writes.
#include <doctest/doctest.h>
#include <fcntl.h>

#include "test/sim/tiering.h"

namespace cairn::sim::test {
namespace {

// Mount 0 has written two blocks of 'a', and has them in its cache. Mount 1 has not seen the file.
struct TimedMounts {
  SimCluster c;
  InodeId file;
  std::shared_ptr<client::Handle> writer;

  explicit TimedMounts(Duration timeout = 1s)
      : c(1, {.osds = 1, .replicas = 1, .clients = 2, .requestTimeout = timeout}) {
    c.mount(0);
    c.mount(1);
    file = must(0, c.fs(0).mknod(kRootInode, "file", S_IFREG | 0644, 0, {})).ino;
    writer = must(0, c.fs(0).open(file, O_RDWR)).handle;
    for (const uint64_t at : {0, 1}) must(0, c.fs(0).write(writer, at * kBlockSize, block(0, 'a')));
    must(0, c.fs(0).fsync(writer));
    REQUIRE(contents(0) == std::string(2 * kBlockSize, 'a'));
  }
  template <class T>
  T must(size_t mount, Task<Result<T>> task) {
    return succeeded(c.clientNode(mount), std::move(task));
  }
  Buffer block(size_t mount, uint8_t byte) {
    return c.clientEnv(mount).buffers.copyOf(std::vector<uint8_t>(kBlockSize, byte));
  }
  void store(size_t mount, uint8_t byte) {
    const auto handle = must(mount, c.fs(mount).open(file, O_WRONLY)).handle;
    must(mount, c.fs(mount).write(handle, 0, block(mount, byte)));
    must(mount, c.fs(mount).fsync(handle));
  }
  // A new atime would make the return of the lease wait for the MDS's log, and so hide a race.
  std::string contents(size_t mount) {
    const auto handle = must(mount, c.fs(mount).open(file, O_RDONLY | O_NOATIME)).handle;
    std::string bytes;
    for (const Buffer& part :
         must(mount, c.fs(mount).read(handle, 0, 2 * kBlockSize, {.quiet = true})))
      bytes.append(part.data(), part.data() + part.size());
    return bytes;
  }
  Task<Result<client::Attr>> truncate(uint64_t size) {
    client::AttrChange change;
    change.size = size;
    return c.fs(0).setattr(file, change);
  }
  void giveUpRemoval() {
    constexpr int kPunch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    SUBCASE("a truncation") {
      REQUIRE(!*c.world.await(c.clientNode(0), truncate(0)));
    }
    SUBCASE("a punched hole") {
      REQUIRE(!*c.world.await(c.clientNode(0), c.fs(0).fallocate(writer, kPunch, 0, kChunkSize)));
    }
  }
  // The MDS answers queries meanwhile, but applies the removal only half a second later.
  void giveUpRemovalInSlowLog() {
    DiskOptions& disk = c.world.machine(SimCluster::mdsHost()).disk.options;
    const DiskOptions usual = disk;
    disk.writeLatency = 1500ms;
    disk.jitter = 0ns;
    c.world.after(100ms, [&disk, usual] { disk = usual; });
    giveUpRemoval();
  }
  void checkBothRead(char first) {
    const std::string own = contents(0);
    c.world.run(10s);  // the removed chunk is deleted
    const std::string stored = contents(1);
    CHECK(stored.starts_with(first));
    CHECK((own == stored));
  }
};

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a late removal of chunks spares the mount's next write") {
  c.world.pause(c.mdsNode());
  giveUpRemoval();
  c.world.resume(c.mdsNode());
  c.world.run(10ms);
  store(0, 'b');
  checkBothRead('b');
}

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a late removal of chunks spares another mount's write") {
  giveUpRemovalInSlowLog();
  store(1, 'b');
  checkBothRead('b');
}

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a late removal of chunks leaves no bytes in the cache") {
  giveUpRemovalInSlowLog();
  c.world.run(2s);
  client::AttrChange change;
  change.mode = 0600;
  must(1, c.fs(1).setattr(file, change));  // ends the lease, but changes no data
  CHECK(!contents(0).contains('a'));
}

TEST_CASE_FIXTURE(TimedMounts,
                  "timeouts: a change behind a cut link spares another mount's write") {
  const std::string mount = SimCluster::clientHost(0), osd = SimCluster::osdHost(0);
  c.world.network().cut(mount, osd);
  SUBCASE("a punched hole") {
    constexpr int kPunch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    REQUIRE(!*c.world.await(c.clientNode(0), c.fs(0).fallocate(writer, kPunch, 0, kBlockSize)));
  }
  SUBCASE("a write") {
    must(0, c.fs(0).write(writer, 0, block(0, 'x')));
    REQUIRE(!*c.world.await(c.clientNode(0), c.fs(0).fsync(writer)));
  }
  store(1, 'b');
  c.world.network().heal(mount, osd);
  c.world.run(2s);
  const auto direct = must(1, c.fs(1).open(file, O_RDONLY | O_DIRECT)).handle;
  CHECK(must(1, c.fs(1).read(direct, 0, kBlockSize, {})).at(0).data()[200] == 'b');
}

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a write that a paused OSD reads late spares the next") {
  store(1, 'b');  // connects
  store(0, 'c');
  c.world.pause(c.osdNode(0));
  const Buffer large = c.clientEnv(0).buffers.copyOf(std::vector<uint8_t>(128 * kKiB, 'x'));
  must(0, c.fs(0).write(writer, 0, large));
  REQUIRE(!*c.world.await(c.clientNode(0), c.fs(0).fsync(writer)));
  c.world.after(50ms, [this] { c.world.resume(c.osdNode(0)); });
  store(1, 'b');
  c.world.run(1s);
  const auto direct = must(1, c.fs(1).open(file, O_RDONLY | O_DIRECT)).handle;
  CHECK(must(1, c.fs(1).read(direct, 0, kBlockSize, {})).at(0).data()[0] == 'b');
}

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a write behind a late truncation revives no bytes") {
  c.world.pause(c.mdsNode());
  std::optional<Result<client::Attr>> truncated;
  std::optional<Result<void>> written;
  c.clientNode(0).spawn(cairn::detail::storeResult(truncate(100), truncated));
  c.world.run(10ms);
  c.clientNode(0).spawn(
      cairn::detail::storeResult(c.fs(0).write(writer, kBlockSize, block(0, 'b')), written));
  REQUIRE(c.world.runUntil([&] { return truncated.has_value(); }, 5s));
  REQUIRE(!*truncated);
  c.world.resume(c.mdsNode());
  REQUIRE(c.world.runUntil([&] { return written.has_value(); }, 5s));
  REQUIRE(*written);
  must(0, c.fs(0).fsync(writer));
  CHECK(contents(0).at(200) == 0);
}

TEST_CASE_FIXTURE(TimedMounts,
                  "timeouts: a late copy that replaces a chunk spares the next write") {
  client::Filesystem& fs = c.fs(0);
  const auto source = writer;
  for (uint64_t at = 0; at < kMiB; at += kBlockSize) must(0, fs.write(source, at, block(0, 'a')));
  must(0, fs.fsync(source));
  // Most new files have their first chunk in another placement group than the source.
  for (const char* name : {"one", "two", "three"}) {
    const auto made = must(0, fs.create(kRootInode, name, S_IFREG | 0644, {}, O_RDWR));
    file = made.attr.ino;
    c.world.pause(c.mdsNode());
    (void)c.world.await(c.clientNode(0), fs.copyRange(source, 0, made.handle, 0, kMiB));
    c.world.resume(c.mdsNode());
    c.world.run(10ms);
    must(0, fs.write(made.handle, 0, block(0, 'b')));
    must(0, fs.fsync(made.handle));
    checkBothRead('b');
  }
}

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a sync does not overtake an unanswered commit") {
  must(0, c.fs(0).write(writer, 0, block(0, 'b')));
  c.world.pause(c.mdsNode());
  std::optional<Result<void>> committed, synced;
  c.clientNode(0).spawn(cairn::detail::storeResult(c.fs(0).fsync(writer), committed));
  c.world.run(900ms);
  c.clientNode(0).spawn(cairn::detail::storeResult(c.fs(0).sync(), synced));
  c.world.run(50ms);
  REQUIRE(!committed);
  CHECK(!synced);
  c.world.resume(c.mdsNode());
  REQUIRE(c.world.runUntil([&] { return committed && synced; }, 5s));
  CHECK(*synced);
}

TEST_CASE_FIXTURE(TimedMounts, "timeouts: a write times out while a removal is in doubt") {
  c.world.pause(c.mdsNode());
  giveUpRemoval();
  std::optional<Result<void>> written;
  c.clientNode(0).spawn(
      cairn::detail::storeResult(c.fs(0).write(writer, 0, block(0, 'b')), written));
  REQUIRE(c.world.runUntil([&] { return written.has_value(); }, 3s));
  CHECK(!*written);
  c.world.resume(c.mdsNode());
  c.world.run(2s);
  store(0, 'c');
  checkBothRead('c');
}

// Mount 0 changes a name for a process that is then killed.
struct KilledProcess : TimedMounts {
  KilledProcess() : TimedMounts(0s) {}
  bool killed = false;
  std::optional<Result<void>> done;

  void killDuring(Task<Result<void>> change) {
    c.clientNode(0).spawn(cairn::detail::storeResult(std::move(change).unless(killed), done));
    c.world.run(10ms);
    killed = true;
    must(0, [](client::Filesystem& fs) -> Task<Result<bool>> {
      fs.withdrawMutations();
      co_return true;
    }(c.fs(0)));
    c.world.run(10ms);
  }
  void checkSpared(InodeId dir, const char* name) {
    REQUIRE(c.world.runUntil([&] { return done.has_value(); }, 5s));
    REQUIRE(!*done);
    CHECK(done->error().code == Errc::kCanceled);
    c.world.run(2s);
    must(1, c.fs(1).lookup(dir, name));
  }
};

TEST_CASE_FIXTURE(KilledProcess, "timeouts: a paused MDS drops a killed process's unlink") {
  c.world.pause(c.mdsNode());
  killDuring(c.fs(0).unlink(kRootInode, "file"));
  c.world.resume(c.mdsNode());
  checkSpared(kRootInode, "file");
}

TEST_CASE_FIXTURE(KilledProcess, "timeouts: a paused MDS spares a killed process's snapshot") {
  const InodeId list = must(0, c.fs(0).lookup(kRootInode, ".snap")).ino;
  must(0, c.fs(0).mkdir(list, "kept", 0755, {}));
  c.world.pause(c.mdsNode());
  killDuring(c.fs(0).rmdir(list, "kept"));
  c.world.resume(c.mdsNode());
  checkSpared(list, "kept");
}

TEST_CASE_FIXTURE(KilledProcess, "timeouts: a new connection carries no killed process's unlink") {
  const std::string mount = SimCluster::clientHost(0), mds = SimCluster::mdsHost();
  c.world.network().reset(mount, mds);
  c.world.network().cut(mount, mds);
  c.world.run(1ms);
  killDuring(c.fs(0).unlink(kRootInode, "file"));
  c.world.network().heal(mount, mds);
  checkSpared(kRootInode, "file");
}

}  // namespace
}  // namespace cairn::sim::test
