#include "mds/audit/trail.h"

#include "mds/state/versions.h"
#include "test/unit/mds/state/model.h"

namespace cairn::mds::statetest {
namespace {

Build turn(bool on) {
  return [on](auto m) { m.initAudit().initStart().setOn(on); };
}

Build fillNames(uint32_t limit) {
  return [limit](auto m) { m.initAudit().setFillNames(limit); };
}

audit::Record newestRecord(Mds& mds) {
  const uint64_t last = mds->trail().last();
  return audit::decodeRun(mds->trail().read(last, last, 1).value().bytes).value().at(0);
}

void collectPaths(const Model& model, uint64_t ino, const std::string& path,
                  std::map<uint64_t, std::set<std::string>>& paths) {
  paths[ino].insert(path.empty() ? "/" : path);
  for (const auto& [name, child] : model.nodes.at(ino).entries)
    collectPaths(model, child, path + "/" + name, paths);
}

TEST_CASE("audit trail: paths follow a model, and the groups of a replay do not matter") {
  SeededRandom random(5);
  Mds one, many;
  Model model(one.now);
  std::vector<Command> log;
  std::vector<schema::Command::Reader> readers;
  std::vector<audit::Digest> heads;
  auto apply = [&](const Build& build, By by = {}) {
    by.timeNs = one.now += 1000;
    readers.push_back(log.emplace_back(command(build, by))->getRoot<schema::Command>());
    REQUIRE(one->apply(LogIndex(one->applied().value + 1), {&readers.back(), 1}).has_value());
    heads.push_back(one->trail().head());
  };
  AuditTrail& trail = one->trail();
  int compared = 0;
  for (int i = 0; i < 3000; ++i) {
    if (i % 1000 == 0 || i % 1000 == 300) apply(turn(i % 1000 != 0));
    if (trail.on() && !trail.names().complete()) apply(fillNames(3));
    if (i % 170 == 0) apply([&](auto m) { m.initAudit().setArchived(trail.last() / 2); });
    const Op op = model.random(random);
    apply([&](auto m) { op.build(m); }, op.by);
    const Errc outcome = model.apply(op);
    if (trail.on() && op.kind == Op::kRemove) {
      CHECK(newestRecord(one).outcome == outcome);
      CHECK(newestRecord(one).path.ends_with("/" + op.name));
    }
    if (i % 20 != 0 || !trail.on() || !trail.names().complete()) continue;
    std::map<uint64_t, std::set<std::string>> paths;
    collectPaths(model, kRootInode.value, "", paths);
    for (const auto& [ino, names] : paths) {
      const std::string path = trail.names().pathOf(InodeId(ino)).value();
      REQUIRE_MESSAGE(names.contains(path), path);
      ++compared;
    }
  }
  CHECK(compared > 1000);

  for (size_t at = 0; at < readers.size();) {
    const size_t count = std::min(readers.size() - at, 1 + random.below(200));
    REQUIRE(many->apply(LogIndex(many->applied().value + 1), {&readers[at], count}).has_value());
    if (random.chance(1, 3)) many.reopen();
    at += count;
    REQUIRE(many->trail().head() == heads[at - 1]);
  }
  CHECK(dump(one.kv()) == dump(many.kv()));
}

TEST_CASE("audit trail: a repeated request has one record, in the bytes of FORMAT.md") {
  Mds mds;
  const By by{.session = mds.session(), .seq = 1};
  mds.run(turn(true));
  for (int i = 0; i < 2; ++i) CHECK(mds.make(kRootInode, "d", S_IFDIR | 0755, {}, by).ok());
  CHECK(mds->trail().last() == 2);
  CHECK(newestRecord(mds).encode().ends_with(std::string("\5mkdir\11mode 0755\2\2/d") + '\0'));
}

TEST_CASE("audit trail: a very deep path begins with an inode") {
  Mds mds;
  mds.run(turn(true));
  InodeId at = kRootInode;
  for (int i = 0; i < 30; ++i) at = mds.dir(std::string(255, 'x'), at);
  CHECK(newestRecord(mds).path.starts_with('#'));
  CHECK(newestRecord(mds).path.size() < 5000);
}

// A snapshot of the root, and a watch that is set after it.
struct WatchedSnapshot {
  WatchedSnapshot() { mds.run(turn(true)); }
  void take(InodeId watched) {
    REQUIRE(mds.run([](auto m) {
                 auto s = m.initSnapshotCreate();
                 s.setDir(kRootInode.value);
                 s.setName(asData("s"));
               })
                .ok());
    watch(watched);
  }
  void watch(InodeId watched) {
    REQUIRE(mds.run([&](auto m) {
                 m.initAudit().setIno(watched.value);
                 m.getAudit().setWatch(true);
               })
                .ok());
  }
  InodeId then(InodeId ino) { return inView(mds->snapshots().at(0).view, ino); }
  bool watched(InodeId ino) { return mds->trail().watched(mds.inode(then(ino))); }
  audit::Record read(InodeId ino) {
    mds.run([&](auto m) {
      m.initAudit().setIno(then(ino).value);
      m.getAudit().setRead(asData(""));
    });
    return newestRecord(mds);
  }
  Mds mds;
};

TEST_CASE("audit trail: a file that is only in a snapshot has a path below its watch") {
  WatchedSnapshot w;
  const InodeId top = w.mds.dir("w"), inside = w.mds.dir("in", top), outside = w.mds.dir("out");
  const InodeId a = w.mds.file("a", inside), b = w.mds.file("b", outside);
  w.take(top);
  CHECK(w.read(a).path == "/w/in/a");
  REQUIRE(w.mds.remove(inside, "a", false).ok());
  REQUIRE(w.mds.remove(outside, "b", false).ok());
  CHECK_FALSE(w.watched(b));
  REQUIRE(w.mds.rename(kRootInode, "w", kRootInode, "x").ok());
  REQUIRE(w.mds.rename(kRootInode, "out", top, "out").ok());
  CHECK(w.watched(b));
  CHECK(w.read(a).path == "/x/in/#" + std::to_string(a.value));
  CHECK(w.read(b).newPath == "/x/out/#" + std::to_string(b.value));
}

TEST_CASE("audit trail: a read in a snapshot has a path below each of two nested watches") {
  WatchedSnapshot w;
  const InodeId outer = w.mds.dir("outer"), inner = w.mds.dir("inner", outer);
  const InodeId file = w.mds.file("f", inner);
  w.take(outer);
  w.watch(inner);
  REQUIRE(w.mds.rename(outer, "inner", kRootInode, "inner").ok());
  CHECK(w.read(file).path == "/outer/inner/f");
  CHECK(w.read(file).newPath == "/inner/f");
}

TEST_CASE("audit trail: a hard link that has left its watch is still watched in a snapshot") {
  WatchedSnapshot w;
  const InodeId top = w.mds.dir("w"), inside = w.mds.dir("in", top);
  const InodeId file = w.mds.file("f"), other = w.mds.file("g");
  REQUIRE(w.mds.link(file, inside, "f").ok());
  REQUIRE(w.mds.link(other, kRootInode, "h").ok());
  w.take(top);
  CHECK(w.mds->trail().watched(w.mds.inode(file)));
  SUBCASE("alone") {
    REQUIRE(w.mds.rename(inside, "f", kRootInode, "moved").ok());
  }
  SUBCASE("with its directory") {
    REQUIRE(w.mds.rename(top, "in", kRootInode, "moved").ok());
  }
  CHECK(w.watched(file));
  CHECK_FALSE(w.watched(other));
  CHECK_FALSE(w.mds->trail().watched(w.mds.inode(file)));
}

TEST_CASE("audit trail: a very deep file of a snapshot is watched, whatever is cached") {
  WatchedSnapshot w;
  std::vector chain{kRootInode};
  while (chain.size() < 300) chain.push_back(w.mds.dir("d", chain.back()));
  w.take(w.mds.dir("w"));
  CHECK(w.watched(chain.back()));
  for (size_t depth = 0; depth < chain.size(); ++depth)
    CHECK(w.watched(chain[depth]) == (depth > SnapshotPaths::kMostAbove));
  CHECK_FALSE(w.mds->trail().watched(w.mds.inode(chain.back())));
  CHECK(w.read(chain.back()).path.starts_with("/#"));
}

}  // namespace
}  // namespace cairn::mds::statetest
