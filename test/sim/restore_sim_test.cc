// The metadata is restored from an earlier dump, while the OSDs keep their newer data. A read then
// returns data written to that file, or an error. It never returns the bytes of another file, or
// zeros in place of a deleted file's data.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <cstring>

#include "mds/state/dump.h"
#include "mds/trash/table.h"
#include "test/sim/cluster_checks.h"
#include "test/sim/seeds.h"
#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {
namespace {

constexpr uint64_t kFileBytes = 64 * kKiB;

struct Written {
  std::string name;
  uint64_t word = 0;  // repeated throughout the file
};

Task<Result<void>> writeFile(Env& env, client::Filesystem& fs, Written file) {
  auto made = co_await fs.create(kRootInode, file.name, 0644, {}, O_RDWR | O_CREAT | O_TRUNC);
  CO_TRY(made);
  Buffer data = env.buffers.get(kFileBytes);
  for (size_t at = 0; at < data.size(); at += 8) std::memcpy(data.data() + at, &file.word, 8);
  auto written = co_await fs.write(made->handle, 0, std::move(data));
  if (written) written = co_await fs.fsync(made->handle);
  co_await fs.release(made->handle);
  co_return written;
}

// The word that fills the file; 0: reading it fails.
Task<Result<uint64_t>> readFile(client::Filesystem& fs, std::string name) {
  auto found = co_await fs.lookup(kRootInode, name);
  CO_TRY(found);
  auto opened = co_await fs.open(found->ino, O_RDONLY);
  CO_TRY(opened);
  auto parts = co_await fs.read(opened->handle, 0, kFileBytes);
  co_await fs.release(opened->handle);
  if (!parts) co_return uint64_t{0};
  uint64_t word = 0, bytes = 0;
  for (const Buffer& part : *parts)
    for (size_t at = 0; at < part.size(); at += 8, bytes += 8) {
      uint64_t next;
      std::memcpy(&next, part.data() + at, 8);
      if (bytes == 0) word = next;
      if (next != word) co_return fail(Errc::kCorrupt, name + " is mixed");
    }
  if (bytes != kFileBytes) co_return fail(Errc::kCorrupt, name + " is cut short");
  co_return word;
}

Task<Result<void>> rewriteFile(Env& env, client::Filesystem& fs, Written file) {
  auto found = co_await fs.lookup(kRootInode, file.name);
  CO_TRY(found);
  auto opened = co_await fs.open(found->ino, O_RDWR);
  CO_TRY(opened);
  Buffer data = env.buffers.get(kFileBytes);
  for (size_t at = 0; at < data.size(); at += 8) std::memcpy(data.data() + at, &file.word, 8);
  auto written = co_await fs.write(opened->handle, 0, std::move(data));
  if (written) written = co_await fs.fsync(opened->handle);
  co_await fs.release(opened->handle);
  co_return written;
}

template <class T>
T done(SimCluster& c, Task<Result<T>> task) {
  auto result = c.world.await(c.clientNode(0), std::move(task));
  REQUIRE_MESSAGE(result.has_value(), "it hangs");
  REQUIRE_MESSAGE(result->has_value(), result->error().text());
  if constexpr (!std::is_void_v<T>) return **result;
}

std::string nameOf(const char* kind, uint64_t i) {
  return kind + std::to_string(i);
}

}  // namespace

TEST_CASE("restore: files in the trash get their time again") {
  SimCluster c(1, {.clients = 1});
  c.mount(0);
  c.administer([](auto m) {
    m.initTrashSet().setDir(kRootInode.value);
    m.getTrashSet().setKeepSec(30);
  });
  done(c, writeFile(c.clientEnv(0), c.fs(0), {"removed", 1}));
  done(c, c.fs(0).unlink(kRootInode, "removed"));
  c.unmount(0);
  c.dumpMds("dumps/one");
  c.endMds();
  c.world.run(40s);
  c.restoreMds("dumps/one");
  c.startMds();
  const auto purged = [&] { return c.metadata().trash().bins().at(kRootInode).entries == 0; };
  CHECK_FALSE(c.world.runUntil(purged, 20s));
  CHECK(c.world.runUntil(purged, 20s));
}

TEST_CASE("restore: the map of a stale OSD does not replace a newer restored map") {
  SimCluster c(1, {.osds = 2, .replicas = 2, .clients = 1});
  const OsdId stale(1), current(2);
  c.mount(0);
  done(c, writeFile(c.clientEnv(0), c.fs(0), {"file", 1}));
  c.world.kill(c.osdNode(0));
  c.endOsd(0);
  done(c, rewriteFile(c.clientEnv(0), c.fs(0), {"file", 2}));
  c.unmount(0);
  REQUIRE(c.world.runUntil([&] { return !c.metadata().map().osd(stale)->up; }, 10s));
  c.dumpMds("dumps/one");
  c.endMds();
  c.endOsd(1);

  c.restoreMds("dumps/one");
  c.startMds();
  c.endMds();  // the search survives a restart
  c.startMds();
  c.startOsd(0);
  c.world.run(3s);
  REQUIRE(c.metadata().mapLost());
  c.putIn(current, false);
  REQUIRE(c.world.runUntil([&] { return !c.metadata().mapLost(); }, 10s));
  c.world.run(5s);
  for (const PlacementGroup& group : c.metadata().map().pool(PoolId(1))->pgs)
    CHECK(group.osds == std::vector{current});
  c.startDaemons();
  c.mount(0);
  CHECK(done(c, readFile(c.fs(0), "file")) == 2);
  c.unmount(0);
}

TEST_CASE("restore: the search waits for OSDs that were down, but may have taken over") {
  SimCluster c(1, {.osds = 3, .replicas = 3, .clients = 1});
  c.mount(0);
  done(c, writeFile(c.clientEnv(0), c.fs(0), {"file", 1}));
  c.dumpMds("dumps/one");
  for (size_t i : {2, 1, 0}) {  // the map of OSD 0 lists no other OSD as up
    c.endOsd(i);
    c.world.run(5s);
  }
  for (size_t i : {1, 2}) c.startOsd(i);
  done(c, rewriteFile(c.clientEnv(0), c.fs(0), {"file", 2}));
  c.unmount(0);
  c.endMds();
  for (size_t i : {1, 2}) c.endOsd(i);

  c.restoreMds("dumps/one");
  c.startMds();
  SUBCASE("after one restore") {}
  SUBCASE("after the restore of a dump that was made during the search") {
    c.dumpMds("dumps/two");
    c.endMds();
    c.restoreMds("dumps/two");
    c.startMds();
  }
  c.startOsd(0);
  c.world.run(3s);
  CHECK(c.metadata().mapLost());
  c.startDaemons();
  c.mount(0);
  CHECK(done(c, readFile(c.fs(0), "file")) == 2);
  c.unmount(0);
}

TEST_CASE("restore: a return to an abandoned timeline takes the groups of the latest one") {
  SimCluster c(1, {.osds = 2, .replicas = 2, .clients = 1});
  c.mount(0);
  done(c, writeFile(c.clientEnv(0), c.fs(0), {"file", 1}));
  c.unmount(0);
  c.dumpMds("dumps/one");
  c.endOsd(1);
  c.world.run(5s);
  c.dumpMds("dumps/two");  // only OSD 0 is in sync
  c.endMds();

  c.restoreMds("dumps/one");
  c.startDaemons();
  c.endOsd(0);
  c.mount(0);
  done(c, rewriteFile(c.clientEnv(0), c.fs(0), {"file", 2}));  // only OSD 1 is in sync
  c.unmount(0);
  c.endMds();
  c.endOsd(1);

  c.restoreMds("dumps/two");
  c.startMds();
  c.startOsd(0);
  c.world.run(3s);
  CHECK(c.metadata().mapLost());
  c.startDaemons();
  c.mount(0);
  CHECK(done(c, readFile(c.fs(0), "file")) == 2);
  c.unmount(0);
}

TEST_CASE("restore: files are as they were or fail, and the newest copies count") {
  forSeeds(2, [](uint64_t seed) {
    constexpr uint64_t kFiles = 12;
    SimCluster c(seed, {.osds = 4, .replicas = 2, .clients = 1});
    c.mount(0);
    for (uint64_t i = 1; i <= kFiles; ++i)
      for (const char* kind : {"kept", "rewritten", "deleted"})
        done(c, writeFile(c.clientEnv(0), c.fs(0), {nameOf(kind, i), i}));
    c.dumpMds("dumps/one");

    // One OSD is away from here on, so its data becomes stale.
    c.world.kill(c.osdNode(0));
    c.endOsd(0);
    for (uint64_t i = 1; i <= kFiles; ++i) {
      done(c, rewriteFile(c.clientEnv(0), c.fs(0), {nameOf("rewritten", i), 100 + i}));
      done(c, c.fs(0).unlink(kRootInode, nameOf("deleted", i)));
      done(c, writeFile(c.clientEnv(0), c.fs(0), {nameOf("later", i), 200 + i}));
    }
    c.world.run(2s);  // the OSDs remove the deleted chunks
    c.killMounts();
    c.endMds();
    for (size_t i = 1; i < c.osds(); ++i) c.endOsd(i);

    c.restoreMds("dumps/one");
    c.startAll();
    c.waitForService();
    c.mount(0);
    for (uint64_t i = 1; i <= kFiles; ++i) {
      CHECK(done(c, readFile(c.fs(0), nameOf("kept", i))) == i);
      CHECK(done(c, readFile(c.fs(0), nameOf("rewritten", i))) == 100 + i);
      const uint64_t deleted = done(c, readFile(c.fs(0), nameOf("deleted", i)));
      CHECK((deleted == 0 || deleted == i));
      done(c, writeFile(c.clientEnv(0), c.fs(0), {nameOf("new", i), 300 + i}));
    }
    for (uint64_t i = 1; i <= kFiles; ++i) {
      CHECK(done(c, readFile(c.fs(0), nameOf("new", i))) == 300 + i);
      CHECK(done(c, readFile(c.fs(0), nameOf("kept", i))) == i);
    }
    CHECK(c.scrub() == 0);
    c.unmount(0);
    checkState(c);
  });
}

}  // namespace cairn::sim::test
