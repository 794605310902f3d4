#include "mds/state/changed_directories.h"

#include "mds/audit/trail.h"
#include "mds/state/versions.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

TEST_CASE("changed directories: a file with hard links leads to the directories of its names") {
  Mds mds;
  const InodeId a = mds.dir("a"), b = mds.dir("b"), other = mds.dir("other");
  const InodeId file = mds.file("f", a);
  REQUIRE(mds.link(file, b, "f").ok());

  const auto take = [&](std::string_view name) {
    REQUIRE(mds.run([&](auto m) {
                 auto args = m.initSnapshotCreate();
                 args.setDir(kRootInode.value);
                 args.setName(asData(name));
               })
                .ok());
    return inView(mds->snapshots().back().view, kRootInode);
  };
  const auto changes = [&](InodeId before, InodeId after = kRootInode) {
    return mds->changedDirectories(before, after, {}, 100).value();
  };

  SUBCASE("a write") {
    const InodeId before = take("before");
    REQUIRE(mds.commit(file, 1).ok());
    CHECK_FALSE(changes(before).anywhere);
    CHECK(changes(before).dirs == std::set{kRootInode, a, b});

    const InodeId after = take("after");
    REQUIRE(mds.link(file, other, "later").ok());
    CHECK_FALSE(changes(before, after).anywhere);
    CHECK(changes(before, after).dirs == std::set{kRootInode, a, b});
  }
  SUBCASE("more names than the inode records") {
    for (size_t i = 2; i <= Inode::kMaxLinkDirs; ++i)
      REQUIRE(mds.link(file, other, std::to_string(i)).ok());
    const InodeId before = take("before");
    REQUIRE(mds.commit(file, 1).ok());
    CHECK(changes(before).anywhere);
  }
}
