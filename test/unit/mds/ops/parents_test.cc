#include "mds/ops/parents.h"

#include "mds/server/parent_fill.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

TEST_CASE("parents: a snapshot keeps a linked file only if it has one of the names") {
  Mds mds;
  const InodeId a = mds.dir("a"), b = mds.dir("b"), other = mds.dir("other");
  const InodeId file = mds.file("f", a);
  REQUIRE(mds.alloc(file, 0, 1).ok());
  REQUIRE(mds.link(file, b, "f").ok());
  InodeId source = other;
  SUBCASE("of another directory") {}
  SUBCASE("of the first name") {
    source = a;
  }
  SUBCASE("of the second name") {
    source = b;
  }
  REQUIRE(mds.run([&](auto m) {
               auto args = m.initSnapshotCreate();
               args.setDir(source.value);
               args.setName(asData("s"));
             })
              .ok());
  CHECK(mds->maybeBelow(file, source).value() == (source != other));
  CHECK(mds->snapshotsOf(file)->empty() == (source == other));

  REQUIRE(mds.remove(a, "f", false).ok());
  CHECK(mds.inode(file).parent == b);
  REQUIRE(mds.remove(b, "f", false).ok());
  CHECK(mds.garbage().empty() == (source != other));
}

TEST_CASE("parents: a file with too many names may be anywhere, until it loses the extra ones") {
  Mds mds;
  const InodeId a = mds.dir("a"), b = mds.dir("b"), other = mds.dir("other");
  const InodeId file = mds.file("f", a);
  for (size_t i = 1; i < Inode::kMaxLinkDirs; ++i)
    REQUIRE(mds.link(file, a, std::to_string(i)).ok());
  CHECK_FALSE(mds->maybeBelow(file, other).value());
  REQUIRE(mds.link(file, b, "f").ok());
  CHECK(mds->maybeBelow(file, other).value());
  REQUIRE(mds.remove(b, "f", false).ok());
  CHECK_FALSE(mds->maybeBelow(file, other).value());
}

TEST_CASE("parents: the hard links of an older release are filled in, also under a quota") {
  Mds mds;
  mds.rules = ops::kLinkDirsSinceRules - 1;
  const InodeId a = mds.dir("a"), b = mds.dir("b");
  REQUIRE(mds.run([&](auto m) { m.initQuotaSet().setDir(b.value); }).ok());
  const InodeId linked = mds.file("linked", a), moved = mds.file("moved", a);
  for (const char* name : {"second", "third"}) REQUIRE(mds.link(linked, b, name).ok());
  REQUIRE(mds.link(moved, b, "moved").ok());
  REQUIRE(mds.remove(a, "moved", false).ok());
  CHECK(mds.inode(linked).parents().empty());
  CHECK(mds.inode(moved).parents().empty());

  mds.rules = kCommandRules;
  for (int commands : {4, 4, 10}) {  // as after restarts of the leader
    ParentFill fill(*mds.operator->(), 1);
    for (int i = 0; i < commands; ++i)
      fill.takeReply(mds.run([&](auto m) { fill.writeCommand(m.initFillParents()); }).reply());
  }
  mds.reopen();
  CHECK(mds.inode(linked).linkDirs == std::vector{a, b, b});
  CHECK(mds.inode(moved).parent == b);
  CHECK(mds->verify().empty());
}
