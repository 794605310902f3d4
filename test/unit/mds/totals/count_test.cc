#include "mds/totals/count.h"

#include <cstdio>
#include <list>
#include <random>

#include "test/unit/mds/state/fixture.h"

namespace cairn::mds::statetest {
namespace {

struct CountedTree {
  explicit CountedTree(size_t limit = 1000) : memo(limit) {
    mds->observeInodes([this](const Inode& inode) { memo.changed(inode); });
  }
  TreeCount begin(InodeId dir) { return {*mds.operator->(), memo, dir}; }
  TreeSums count(InodeId dir) {
    TreeCount running = begin(dir);
    for (steps = 1;; ++steps)
      if (const auto sums = running.advance(1).value()) return *sums;
  }
  // Without the memo. Appends all inodes to `seen`.
  TreeSums walk(const Inode& top, std::vector<Inode>& seen) {
    seen.push_back(top);
    TreeSums sums = TreeSums::of(top);
    for (const char* name : kNames)
      if (const auto below = mds->lookup(top.ino, name)) sums.add(walk(*below, seen));
    return sums;
  }

  static constexpr const char* kNames[] = {"a", "b", "c", "d"};
  TotalsMemo memo;
  Mds mds;
  size_t steps = 0;  // of the last count
};

}  // namespace

TEST_CASE("totals: each name of a file has a share of its bytes") {
  CountedTree t;
  const InodeId a = t.mds.dir("a"), b = t.mds.dir("b"), file = t.mds.file("f", a);
  t.mds.truncate(file, 600);
  CHECK(t.count(a).apparentBytes == 600);
  t.mds.link(file, b, "g");
  CHECK(t.count(a).apparentBytes == 300);
  t.mds.truncate(file, 800);
  CHECK(t.count(kRootInode) == TreeSums{2, 3, 800, 3 * kBlockSize, t.mds.inode(file).ctimeNs});
  t.mds.remove(b, "g", false);
  CHECK(t.count(a).apparentBytes == 800);
}

TEST_CASE("totals: a second count reads only the changed directories") {
  CountedTree t;
  const InodeId large = t.mds.dir("large"), small = t.mds.dir("small");
  for (int i = 0; i < 100; ++i) t.mds.file(std::to_string(i), large);
  CHECK(t.count(kRootInode).files == 100);
  CHECK(t.steps > 100);
  t.count(kRootInode);
  CHECK(t.steps == 1);
  t.mds.rename(kRootInode, "small", kRootInode, "moved");
  t.mds.file("new", small);
  CHECK(t.count(kRootInode).files == 101);
  CHECK(t.steps < 12);
  t.mds.remove(small, "new", false);
  t.mds.remove(kRootInode, "moved", true);
  CHECK(t.memo.size() == 2);
}

TEST_CASE("totals: counts that overlap with changes leave no wrong sum in the memo") {
  for (size_t limit : {0, 7, 1000}) {
    CountedTree t(limit);
    std::mt19937 random(static_cast<uint32_t>(limit));
    std::list<TreeCount> running;
    for (int round = 0; round < 1500; ++round) {
      std::vector<Inode> all, dirs;
      t.walk(t.mds.inode(kRootInode), all);
      std::ranges::copy_if(all, std::back_inserter(dirs), &Inode::isDirectory);
      const auto pick = [&](const auto& from) { return from[random() % std::size(from)]; };
      const InodeId dir = pick(dirs).ino, other = pick(dirs).ino, any = pick(all).ino;
      const char *name = pick(t.kNames), *newName = pick(t.kNames);
      const auto kind = random() % 8;
      if (kind == 0) t.mds.make(dir, name, dirs.size() < 10 ? S_IFDIR : S_IFREG);
      if (kind == 1) t.mds.link(any, dir, name);
      if (kind == 2) t.mds.remove(dir, name, random() % 2 == 0);
      if (kind == 3) t.mds.rename(dir, name, other, newName, random() % 2 * RENAME_EXCHANGE);
      if (kind == 4) t.mds.truncate(any, random() % 10'000);
      if (kind == 5) running.push_back(t.begin(dir));
      if (kind >= 6) REQUIRE(t.count(dir) == t.walk(t.mds.inode(dir), all));
      running.remove_if([](TreeCount& count) { return count.advance(1).value().has_value(); });
      REQUIRE(t.memo.size() <= limit);
    }
  }
}

}  // namespace cairn::mds::statetest
