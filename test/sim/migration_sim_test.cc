// A migration moves the chunks that only snapshots hold, and their versions keep sharing blocks.
#include <fcntl.h>

#include "test/sim/failures.h"
#include "test/sim/seeds.h"
#include "test/sim/tiering.h"
#include "tools/tierd/migration.h"

namespace cairn::sim::test {
namespace {

// One file of 512 KiB, and snapshots that are named 0, 1, ...
struct VersionedFile {
  static constexpr uint32_t kBytes = 512 * kKiB;
  static constexpr PoolId kOld{1};
  SimCluster c;
  TierAdmin admin{c};
  const PoolId target;
  InodeId file, snapshots;
  std::string contents = std::string(kBytes, 0);
  std::map<std::string, std::string> versions;

  VersionedFile(uint64_t seed, bool striped)
      : c(seed, {.osds = 3, .replicas = 2, .journal = true}),
        target(admin.makePool("new", striped)) {
    c.mount(0);
    file = must(c.fs(0).mknod(kRootInode, "file", S_IFREG | 0644, 0, {})).ino;
    snapshots = must(c.fs(0).lookup(kRootInode, ".snap")).ino;
    fill(0, kBytes, 'a');
  }
  template <class T>
  T must(Task<Result<T>> task) {
    return succeeded(c.clientNode(0), std::move(task));
  }
  void fill(size_t offset, size_t length, char byte) {
    contents.replace(offset, length, length, byte);
    Buffer data = c.clientEnv(0).buffers.get(length);
    std::ranges::fill(data.bytes(), byte);
    const auto handle = must(c.fs(0).open(file, O_WRONLY)).handle;
    must(c.fs(0).write(handle, offset, std::move(data)));
    must(c.fs(0).fsync(handle));
    c.world.await(c.clientNode(0), c.fs(0).release(handle));
  }
  void snapshot() {
    const std::string name = std::to_string(versions.size());
    must(c.fs(0).mkdir(snapshots, name, 0755, {}));
    versions[name] = contents;
  }
  // A third of the changes write zeros, and some replace the whole file.
  void changeAtRandom() {
    Random& random = c.world.random();
    const size_t offset = c.world.chance(0.2) ? 0 : random.below(kBytes);
    const size_t length = offset == 0 ? kBytes : 1 + random.below(kBytes - offset);
    fill(offset, length, static_cast<char>(random.below(3)));
  }
  void checkVersions() {
    for (const auto& [name, expected] : versions) {
      const InodeId ino =
          must(c.fs(0).lookup(must(c.fs(0).lookup(snapshots, name)).ino, "file")).ino;
      const auto handle = must(c.fs(0).open(ino, O_RDONLY | O_DIRECT)).handle;
      std::string got;
      for (const Buffer& part : must(c.fs(0).read(handle, 0, kBytes)))
        got.append(part.data(), part.data() + part.size());
      c.world.await(c.clientNode(0), c.fs(0).release(handle));
      CHECK_MESSAGE((got == expected), "snapshot " << name);
    }
  }
  static Task<void> runTo(tiering::Migration& migration, std::optional<Result<void>>& outcome) {
    outcome = co_await migration.run();
  }
  // Calls `meanwhile` when the first version has moved.
  void migrate(const std::function<void()>& meanwhile) {
    succeeded(admin.node, admin.link.refresh(0s));
    tiering::Migration migration(admin.link, kOld, target, 100, true);
    succeeded(admin.node, migration.prepare());
    std::optional<Result<void>> outcome;
    admin.node.spawn(runTo(migration, outcome));
    CHECK(c.world.runUntil([&] { return migration.done().keptChunks != 0; }, 30s));
    meanwhile();
    REQUIRE(c.world.runUntil([&] { return outcome.has_value(); }, 120s));
    CHECK_MESSAGE(outcome->has_value(), outcome->error().text());
    CHECK(migration.left().unused());
  }
};

}  // namespace

TEST_CASE("migration: the versions of a chunk take no more space than before") {
  VersionedFile v(1, false);
  constexpr size_t kVersions = 8;
  for (size_t i = 0; i < kVersions; ++i) {
    v.snapshot();
    v.fill(i * kBlockSize, kBlockSize, 'b');
  }
  v.migrate([] {});
  uint64_t used = 0;
  for (size_t i = 0; i < v.c.osds(); ++i) used += v.c.osd(i).store().space().usedBytes;
  CHECK(used == 2 * (v.kBytes + kVersions * kBlockSize));
  v.checkVersions();
}

TEST_CASE(
    "migration: snapshots keep their contents beside changes and failures, and in a restore") {
  forSeeds(2, [](uint64_t seed) {
    VersionedFile v(seed, seed % 2 == 0);
    SimCluster& c = v.c;
    for (int i = 0; i < 6; ++i) {
      v.snapshot();
      if (i == 5) c.dumpMds("dumps/one");  // the newest version is still the file's own chunk
      v.changeAtRandom();
    }
    v.checkVersions();  // the mount learns the old chunks
    v.migrate([&] {
      v.changeAtRandom();
      v.must(c.fs(0).rmdir(v.snapshots, "3"));
      v.versions.erase("3");
      if (c.world.chance(0.5)) v.must(c.fs(0).unlink(kRootInode, "file"));
      c.world.run(upTo(c.world, 10ms));
      if (const size_t victim = c.world.random().below(c.osds() + 1); victim < c.osds()) {
        c.world.kill(c.osdNode(victim));
        c.endOsd(victim);
      } else {
        c.world.kill(c.mdsNode());
        c.endMds();
      }
      c.startDaemons();
    });
    v.checkVersions();
    c.unmount(0);
    checkDrained(c);
    checkState(c);
    checkReplicas(c, Equality::kBelowSize);

    c.endMds();
    c.restoreMds("dumps/one");
    c.startMds();
    c.waitForService();
    c.mount(0);
    v.checkVersions();
  });
}

TEST_CASE("migration: on shared OSDs, it waits for the room that its own moves free") {
  constexpr uint32_t kBytes = 256 * kKiB;  // 2.6 % of an OSD: there is room for one copy
  constexpr PoolId kOld{1};
  SimCluster c(1, {.osds = 2, .replicas = 2, .storeBytes = 16 * kMiB, .compresses = false});
  TierAdmin admin(c);
  const PoolId target = admin.makePool("new", false);
  c.mount(0);
  const auto must = [&](auto task) { return succeeded(c.clientNode(0), std::move(task)); };
  for (int i = 0; admin.percent(kOld) < 85; ++i, c.world.run(400ms)) {
    const auto made =
        must(c.fs(0).create(kRootInode, std::to_string(i), 0644, {}, O_RDWR | O_CREAT | O_DIRECT));
    Buffer data = c.clientEnv(0).buffers.get(kBytes);
    std::ranges::fill(data.bytes(), 'a');
    must(c.fs(0).write(made.handle, 0, std::move(data)));
    c.world.await(c.clientNode(0), c.fs(0).release(made.handle));
  }
  std::optional<Result<void>> outcome;
  tiering::Migration migration(admin.link, kOld, target, 100, false);
  succeeded(admin.node, migration.prepare());
  admin.node.spawn(VersionedFile::runTo(migration, outcome));
  REQUIRE(c.world.runUntil([&] { return outcome.has_value(); }, 300s));
  CHECK_MESSAGE(outcome->has_value(), outcome->error().text());
  CHECK(migration.left().unused());
}

TEST_CASE("migration: a version does not inherit the unnoticed damage of its base") {
  VersionedFile v(1, false);
  v.snapshot();
  v.fill(0, kBlockSize, 'b');
  const ChunkId base(v.admin.copy(v.file, v.target));
  REQUIRE(v.admin.finish(base.value) == Errc::kOk);
  const auto member = [&](size_t position) {
    const Pool& pool = *v.c.metadata().map().pool(v.target);
    size_t i = 0;
    while (v.c.osd(i).id() != pool.pgs[pool.pgOf(base).value].osds.at(position)) ++i;
    return i;
  };
  const size_t primary = member(0);
  v.c.world.run(5s);  // after a commit, a restart does not compare the copies
  v.c.rot(member(1));
  v.migrate([] {});
  v.c.world.run(5s);
  v.c.rot(primary);
  v.checkVersions();
}

}  // namespace cairn::sim::test
