#include "mds/trash/entries.h"

#include "common/reactor/clock.h"
#include "mds/ops/chunk_map.h"
#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {
namespace {

struct TrashMds : Mds {
  Errc keep(InodeId dir, uint32_t seconds = 60, bool unset = false) {
    return run([&](auto m) {
             auto set = m.initTrashSet();
             set.setDir(dir.value);
             set.setKeepSec(seconds);
             set.setUnset(unset);
           })
        .code();
  }
  std::vector<TrashEntry> removed(InodeId dir = kRootInode) {
    return (*this)->trash().removedFrom(dir, 0, SIZE_MAX).value();
  }
  Errc restore(const TrashEntry& e, uint32_t uid = 0) {
    return run(
               [&](auto m) {
                 auto r = m.initTrashRestore();
                 r.setDir(e.ref.dir.value);
                 r.setId(e.ref.id);
                 r.setName(asData(e.name));
               },
               {.uid = uid})
        .code();
  }
  void drop(const std::vector<TrashEntry>& entries) {
    REQUIRE(run([&](auto m) {
              auto refs = m.initTrashExpire(static_cast<uint32_t>(entries.size()));
              for (uint32_t i = 0; i < refs.size(); ++i) {
                refs[i].setDir(entries[i].ref.dir.value);
                refs[i].setId(entries[i].ref.id);
              }
            }).ok());
  }
  void drain() {
    const auto& bins = (*this)->trash().bins();
    auto holds = [](const auto& bin) { return bin.second.entries != 0; };
    while (std::ranges::any_of(bins, holds))
      drop((*this)->trash().queuedIn(std::ranges::find_if(bins, holds)->first, 0, 7).value());
  }
  void sound() {
    for (const std::string& problem : (*this)->verify()) FAIL(problem);
  }
};

}  // namespace

TEST_CASE("trash: a file that grows after its removal is kept whole when its session dies") {
  TrashMds mds;
  mds.keep(kRootInode);
  const auto f = mds.file("f");
  const uint64_t session = mds.session();
  REQUIRE(mds.unlink("f", {.openBy = {session}}).ok());
  REQUIRE(mds.alloc(f, 0, 1).ok());
  REQUIRE(mds.commit(f, kMiB).ok());
  REQUIRE(mds.expire(session).ok());
  REQUIRE(mds.purge(f).ok());
  mds.reopen();
  CHECK(mds.orphans().empty());
  CHECK(mds->trash().bins().at(kRootInode).bytes == kMiB);
  CHECK(mds.truncate(f, 0).code() == Errc::kStale);
  CHECK(mds.restore(mds.removed().at(0)) == Errc::kOk);
  CHECK(mds.chunks(f).size() == 1);
  CHECK(mds.garbage().empty());
}

TEST_CASE("trash: a directory remembers its latest purged removal until it is freed") {
  TrashMds mds;
  mds.keep(kRootInode);
  const auto dir = mds.make(kRootInode, "d", S_IFDIR | 0755).ino();
  for (const char* name : {"a", "b", "c"}) {
    REQUIRE(mds.make(dir, name, S_IFREG | 0644).ok());
    REQUIRE(mds.remove(dir, name, false).ok());
  }
  const auto entries = mds.removed(dir);
  auto loss = [&] { return mds->trash().lossOf(dir).value(); };
  REQUIRE(entries.at(0).timeNs < entries.at(1).timeNs);
  mds.rules = 32;
  mds.drop({entries.at(2)});
  CHECK_FALSE(loss());
  mds.rules = kCommandRules;
  mds.drop({entries.at(1), entries.at(0)});
  mds.reopen();
  CHECK(loss() == TrashLoss{entries[1].timeNs, entries[1].session, entries[1].pid});
  REQUIRE(mds.remove(kRootInode, "d", true).ok());
  CHECK(loss());
  mds.drain();
  CHECK_FALSE(loss());
  mds.sound();
}

TEST_CASE("trash: an unfinished truncation frees only the chunks that it cut off") {
  TrashMds mds;
  mds.keep(kRootInode);
  const auto f = mds.file("f");
  for (uint32_t at = 0; at <= ops::kMaxDiscards; at += 1024) REQUIRE(mds.alloc(f, at, 1024).ok());
  REQUIRE(mds.commit(f, (ops::kMaxDiscards + 1024) * kChunkSize).ok());
  REQUIRE(mds.truncate(f, kChunkSize).ok());
  REQUIRE(mds.unlink("f").ok());
  REQUIRE(mds.purge(f).ok());
  CHECK(mds.orphans().empty());
  CHECK(mds.inode(f).chunkCount == 1);
}

TEST_CASE("trash: a large file does not count for its owner again while it is freed") {
  TrashMds mds;
  mds.keep(kRootInode);
  REQUIRE(mds.run([](auto m) { m.initQuotaSet().initOwner().setDefaultUser(); }).ok());
  const auto f = mds.file("f");
  constexpr uint32_t kChunks = ops::kMaxFreedAtOnce + 1;
  REQUIRE(mds.alloc(f, 0, kChunks).ok());
  REQUIRE(mds.commit(f, kChunks * kChunkSize).ok());
  REQUIRE(mds.unlink("f").ok());
  mds.drain();
  CHECK(mds->owners().of(QuotaOwner::user(mds.inode(f).uid)).bytes.used == 0);
  mds.sound();
  REQUIRE(mds.purge(f).ok());
  CHECK(mds.garbage().size() == kChunks);
}

TEST_CASE("trash: a directory without a setting stays as long as a kept file needs it") {
  TrashMds mds;
  const auto outer = mds.dir("outer"), inner = mds.dir("inner", outer), f = mds.file("f", inner);
  mds.keep(inner);
  REQUIRE(mds.remove(inner, "f", false).ok());
  REQUIRE(mds.remove(outer, "inner", true).ok());
  REQUIRE(mds.remove(kRootInode, "outer", true).ok());
  for (InodeId dir : {kRootInode, outer}) mds.drop(mds.removed(dir));
  CHECK(mds.exists(f));
  CHECK(mds->trash().checkReach(kRootInode, inner, 1000));
  CHECK(!mds->trash().checkReach(kRootInode, inner, 1001));
  CHECK(!mds->trash().checkReach(inner, outer, 0));
  mds.drain();
  CHECK(mds->counts().inodes == 1);
  CHECK(mds->trash().bins().empty());
}

TEST_CASE("trash: an unknown caller is not taken for an unknown remover") {
  TrashMds mds;
  mds.keep(kRootInode);
  mds.file("f");
  REQUIRE(mds.unlink("f").ok());
  const std::string before = mds.records();
  CHECK(mds.restore(mds.removed().at(0), UINT32_MAX) == Errc::kNotFound);
  CHECK(mds.restore(mds.removed().at(0), 1000) == Errc::kAccess);
  CHECK(mds.records() == before);
}

TEST_CASE("trash: counts stay exact under random changes, with quotas and snapshots") {
  TrashMds mds;
  SeededRandom random(1);
  const uint64_t session = mds.session();
  auto anyName = [&] { return std::to_string(random.below(3)); };
  auto anyDir = [&] {
    InodeId dir = kRootInode;
    for (uint64_t steps = random.below(4); steps != 0; --steps)
      if (auto i = mds->lookup(dir, anyName()); i && i->isDirectory()) dir = i->ino;
    return dir;
  };
  auto tree = [&](this auto self, InodeId dir) -> std::string {
    std::string text;
    for (const char* name : {"0", "1", "2"})
      if (auto i = mds->lookup(dir, name))
        text += name + ("(" +
                        (i->isDirectory() ? self(i->ino)
                                          : std::to_string(mds.chunks(i->ino).at(0).id.value)) +
                        ")");
    return text;
  };
  std::map<std::string, std::string> snapshots;
  int restored = 0;
  for (int i = 1; i <= 2000; ++i) {
    const InodeId dir = anyDir(), to = anyDir();
    const std::string name = anyName();
    const auto inode = mds->lookup(dir, name);
    const auto entries = mds.removed(dir);
    const By by{.openBy = std::vector<uint64_t>(random.below(2), session)};
    const uint64_t kind = random.below(20);
    if (kind == 0) {
      mds.keep(dir, i % 4, i % 5 == 0);
    } else if (kind == 1) {
      mds.run([&](auto m) { m.initQuotaSet().setDir(dir.value); });
    } else if (kind == 2) {
      for (const Orphan& orphan : mds.orphans()) mds.releaseOrphan(orphan.ino, session);
    } else if (kind == 3) {
      mds.drop(entries);
    } else if (kind < 9 && !entries.empty()) {
      restored += mds.restore(entries[random.below(entries.size())]) == Errc::kOk;
    } else if (!inode && kind % 2 == 0) {
      mds.dir(name, dir);
    } else if (!inode) {
      const auto f = mds.file(name, dir);
      mds.alloc(f, 0, 1);
      mds.commit(f, random.below(kMiB));
    } else if (kind < 11) {
      mds.link(inode->ino, to, anyName());
    } else if (kind < 13) {
      mds.rename(dir, name, to, anyName(), 0, by);
    } else {
      mds.remove(dir, name, inode->isDirectory(), by);
    }
    if (i % 700 == 0)
      REQUIRE(mds.run([](auto m) { m.initQuotaRemove().initOwner().setDefaultUser(); }).ok());
    if (i % 700 == 50)
      REQUIRE(mds.run([](auto m) { m.initQuotaSet().initOwner().setDefaultUser(); }).ok());
    if (i % 100 != 0) continue;
    mds.sound();
    snapshots[std::to_string(i)] = tree(kRootInode);
    REQUIRE(mds.run([&](auto m) {
                 m.initSnapshotCreate().setDir(kRootInode.value);
                 m.getSnapshotCreate().setName(asData(std::to_string(i)));
               })
                .ok());
  }
  CHECK(restored > 30);
  mds.drain();
  mds.sound();
  const InodeId list = mds->lookup(kRootInode, ".snap")->ino;
  for (const auto& [name, then] : snapshots) CHECK(tree(mds->lookup(list, name)->ino) == then);
}

}  // namespace cairn::mds::statetest
