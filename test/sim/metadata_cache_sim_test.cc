// Scenarios for soft leases and local opens (common/schema/LEASES.md).
#include <fcntl.h>

#include "test/sim/batch_run.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

class CacheRun : public BatchRun {
 public:
  using BatchRun::BatchRun;
  static constexpr Duration kLease = 10s;

  // Afterwards, all leases of closed files are soft and idle.
  void rest() { cluster.world.run(4 * kLease + 1s); }
  void cutFromMds(size_t m) {
    cluster.world.network().cut(cluster.clientHost(m), cluster.mdsHost());
  }
  // Fails unless `work` needs no reply from the MDS.
  void withoutMds(size_t m, const std::function<void()>& work) {
    const TimePoint start = cluster.world.now();
    cutFromMds(m);
    work();
    cluster.world.network().healAll();
    CHECK(cluster.world.now() - start < 1s);
  }
  // A kernel does this before it uses a directory.
  void statTop(size_t m) { value(m, cluster.fs(m).getattr(top)); }
  InodeId inodeAt(size_t m, std::string path) {
    return value(m, statPath(cluster.fs(m), top, std::move(path))).ino;
  }
  std::shared_ptr<client::Handle> open(size_t m, InodeId ino) {
    return value(m, cluster.fs(m).open(ino, O_RDONLY | O_DIRECT)).handle;
  }
  std::string readAndClose(size_t m, const std::shared_ptr<client::Handle>& handle) {
    std::string text;
    for (const Buffer& part : value(m, cluster.fs(m).read(handle, 0, kBlockSize, {})))
      text += mds::asText(part.bytes());
    cluster.world.await(cluster.clientNode(m), cluster.fs(m).release(handle));
    return text;
  }
};

}  // namespace

TEST_CASE("metadata cache: after a rest, a mount reads a tree without the MDS") {
  forSeeds(1, [](uint64_t seed) {
    CacheRun run(seed);
    run.must({{PathStep::kMkdir, "a"},
              {PathStep::kWrite, "a/c", "one"},
              {PathStep::kWrite, "d", "two"}});
    for (size_t m : {0, 2}) {  // the writer, then a reader
      run.statTop(m);
      const std::string shown = run.tree(m);
      run.rest();
      run.withoutMds(m, [&] { CHECK(run.tree(m) == shown); });
    }
    run.check();
  });
}

TEST_CASE("metadata cache: a few lookups fetch the directory, with the chunks of its files") {
  forSeeds(1, [](uint64_t seed) {
    CacheRun run(seed);
    run.must({{PathStep::kMkdir, "a"}});
    for (int i = 0; i < 20; ++i)
      run.must({{PathStep::kWrite, "a/" + std::to_string(i), std::to_string(i)}});
    run.cluster.unmount(0);
    run.cluster.mount(0);
    const auto read = [&](const std::string& name) {
      CHECK(run.readAndClose(2, run.open(2, run.inodeAt(2, "a/" + name))) == name);
    };
    for (const char* name : {"7", "3"}) read(name);
    run.cluster.world.run(100ms);
    run.withoutMds(2, [&] {
      for (int i = 0; i < 20; ++i) read(std::to_string(i));
      CHECK(run.take(2, {PathStep::kList, "a/absent"}) == Errc::kNotFound);
    });
    run.check();
  });
}

TEST_CASE("metadata cache: an idle reader hardly slows the removal of a directory") {
  forSeeds(1, [](uint64_t seed) {
    CacheRun run(seed);
    for (int i = 0; i < 100; ++i) run.must({{PathStep::kWrite, std::to_string(i)}});
    run.tree(2);
    run.rest();
    run.value(0, run.cluster.fs(0).readdir(run.top, 0, 1000, true));
    for (int i = 0; i < 100; ++i) run.must({{PathStep::kUnlink, std::to_string(i)}});
    CHECK(run.instantNames > 80);
    run.check();
  });
}

TEST_CASE("metadata cache: the removal of an unknown name changes only that name's file") {
  forSeeds(1, [](uint64_t seed) {
    CacheRun run(seed);
    run.must({{PathStep::kMkdir, "a"},
              {PathStep::kWrite, "b"},
              {PathStep::kWrite, "c"},
              {PathStep::kLink, "c", "a/c"}});
    const InodeId dir = run.inodeAt(2, "a"), other = run.inodeAt(2, "b"),
                  linked = run.inodeAt(2, "c");
    client::Filesystem& fs = run.cluster.fs(2);
    REQUIRE(run.result(2, fs.unlink(dir, "c")));
    run.withoutMds(2, [&] { run.value(2, fs.getattr(other)); });
    CHECK(run.value(2, fs.getattr(linked)).nlink == 1);
    run.check();
  });
}

TEST_CASE("metadata cache: a file survives a removal right after its local open") {
  forSeeds(2, [](uint64_t seed) {
    CacheRun run(seed);
    const uint64_t inodes = run.cluster.metadata().counts().inodes;
    for (auto [reader, remover] : {std::pair<size_t, size_t>{2, 2}, {2, 0}, {0, 0}, {0, 2}})
      for (const PathStep& removal :
           {PathStep{PathStep::kUnlink, "c"}, {PathStep::kRename, "d", "c"}}) {
        run.must({{PathStep::kWrite, "c", "kept"}, {PathStep::kWrite, "d"}});
        run.cluster.world.run(2s);
        run.tree(reader, TreeFacts::kStat);
        const auto handle = run.open(reader, run.inodeAt(reader, "c"));
        REQUIRE(run.take(remover, removal) == Errc::kOk);
        REQUIRE(run.take(remover, {PathStep::kSync}) == Errc::kOk);
        run.cluster.world.run(3s);
        CHECK(run.readAndClose(reader, handle) == "kept");
        run.must({{PathStep::kUnlink, removal.kind == PathStep::kUnlink ? "d" : "c"}});
        run.cluster.world.run(2s);
        CHECK(run.cluster.metadata().counts().inodes == inodes);
      }
    run.check();
  });
}

TEST_CASE("metadata cache: a mount that was away keeps its session, and shows nothing stale") {
  forSeeds(2, [](uint64_t seed) {
    CacheRun run(seed);
    SimWorld& world = run.cluster.world;
    for (int round = 0; round < 6; ++round) {
      run.tree(2);
      world.run(3s);  // a new atime from another mount takes attributes out of the cache
      run.statTop(2);
      run.tree(2, TreeFacts::kStat);
      run.rest();
      if (round % 2 == 0) run.tree(2, TreeFacts::kStat);  // the soft leases are in use again
      if (round % 3 == 0) run.cutFromMds(2);
      if (round % 3 == 1) world.pause(run.cluster.clientNode(2));
      if (round % 3 == 2) world.network().reset(run.cluster.clientHost(2), run.cluster.mdsHost());
      for (int i = 0; i < 60; ++i) run.take(0, randomStep(world.random()));
      const std::string truth = run.tree(1);
      world.network().healAll();
      if (round % 3 == 1) world.resume(run.cluster.clientNode(2));
      REQUIRE(run.tree(2) == truth);
      const std::string stats = run.tree(2, TreeFacts::kStat);
      REQUIRE(stats == run.tree(1, TreeFacts::kStat));
    }
    run.check();
  });
}

TEST_CASE("metadata cache: a change that has timed out leaves nothing stale") {
  forSeeds(1, [](uint64_t seed) {
    CacheRun run(seed, {.osds = 2, .replicas = 2, .clients = 3, .requestTimeout = 2s});
    run.must({{PathStep::kWrite, "c"}});
    run.tree(2);
    run.cluster.world.pause(run.cluster.clientNode(2));
    REQUIRE(run.take(0, {PathStep::kUnlink, "c"}) == Errc::kIo);
    run.tree(0, TreeFacts::kStat);
    run.cluster.world.resume(run.cluster.clientNode(2));
    run.cluster.world.run(1s);
    const std::string stats = run.tree(0, TreeFacts::kStat);
    CHECK(stats == run.tree(1, TreeFacts::kStat));
    run.check();
  });
}

TEST_CASE("metadata cache: extended attributes follow the changes of all mounts") {
  forSeeds(1, [](uint64_t seed) {
    CacheRun run(seed);
    client::Filesystem& reader = run.cluster.fs(2);
    REQUIRE(run.result(2, reader.setxattr(run.top, "user.first", "", 0, false)));
    const auto shows = [&](const std::string& value) {
      const auto look = [&] {
        run.value(2, reader.getattr(run.top));
        CHECK(run.result(2, reader.getxattr(run.top, "user.x")).value_or("") == value);
        CHECK(run.value(2, reader.listxattr(run.top)).size() == (value.empty() ? 1 : 2));
      };
      look();
      run.withoutMds(2, look);
    };
    for (size_t m : {0, 2}) {
      for (const char* value : {"old", "new"}) {
        REQUIRE(run.result(m, run.cluster.fs(m).setxattr(run.top, "user.x", value, 0, false)));
        shows(value);
      }
      REQUIRE(run.result(m, run.cluster.fs(m).removexattr(run.top, "user.x")));
      shows("");
    }
    run.check();
  });
}

}  // namespace cairn::sim::test
