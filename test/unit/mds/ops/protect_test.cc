#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

Errc setProtection(Mds& mds, InodeId ino, uint8_t flags) {
  return mds
      .run([&](schema::Mutation::Builder m) {
        m.initProtect().setIno(ino.value);
        m.getProtect().setFlags(flags);
      })
      .code();
}

}  // namespace

TEST_CASE("protect: a protected file keeps its names, attributes and chunks") {
  for (uint8_t flags : {Protection::kImmutable, Protection::kAppendOnly, Protection::kAll}) {
    CAPTURE(int{flags});
    Mds mds;
    const InodeId f = mds.file("f");
    mds.file("other");
    REQUIRE(mds.alloc(f, 0, 1).ok());
    REQUIRE(mds.commit(f, 100).ok());
    REQUIRE(mds.setxattr(f, "user.a", "1").ok());
    REQUIRE(setProtection(mds, f, flags) == Errc::kOk);
    mds.reopen();
    CHECK(mds.inode(f).protection.flags == flags);
    const std::string before = mds.records();
    for (Errc code : {
             mds.unlink("f").code(),
             mds.link(f, kRootInode, "g").code(),
             mds.rename(kRootInode, "f", kRootInode, "g").code(),
             mds.rename(kRootInode, "other", kRootInode, "f").code(),
             mds.rename(kRootInode, "other", kRootInode, "f", RENAME_EXCHANGE).code(),
             mds.truncate(f, 99).code(),
             mds.removeChunks(f, 0, 1).code(),
             mds.setxattr(f, "user.b", "").code(),
             mds.removexattr(f, "user.a").code(),
             mds.setattr(f, [](auto a) { a.setSetMode(true); }).code(),
             mds.setattr(f, [](auto a) { a.setSetUid(true); }).code(),
             mds.setattr(f, [](auto a) { a.setSetMtime(true); }).code(),
         })
      CHECK(code == Errc::kPermission);
    CHECK(mds.records() == before);

    const Errc adding = flags == Protection::kAppendOnly ? Errc::kOk : Errc::kPermission;
    CHECK(mds.commit(f, 200).code() == adding);
    CHECK(mds.truncate(f, 300).code() == adding);
    CHECK(mds.removeChunks(f, 1, 1).code() == adding);
    REQUIRE(setProtection(mds, f, 0) == Errc::kOk);
    CHECK(mds.unlink("f").ok());
  }
}

TEST_CASE("protect: a protected directory loses no entry, and gains one only if append-only") {
  for (uint8_t flags : {Protection::kImmutable, Protection::kAppendOnly}) {
    CAPTURE(int{flags});
    Mds mds;
    const InodeId d = mds.dir("d"), inner = mds.file("inner", d), outer = mds.file("outer");
    REQUIRE(setProtection(mds, d, flags) == Errc::kOk);
    CHECK(mds.remove(d, "inner", false).code() == Errc::kPermission);
    CHECK(mds.rename(d, "inner", kRootInode, "x").code() == Errc::kPermission);
    CHECK(mds.rename(kRootInode, "outer", d, "inner").code() == Errc::kPermission);
    CHECK(mds.rename(kRootInode, "d", kRootInode, "x").code() == Errc::kPermission);
    CHECK(mds.make(d, "inner", S_IFDIR).code() == Errc::kExists);
    CHECK(mds.truncate(inner, 1).ok());

    const Errc adding = flags == Protection::kAppendOnly ? Errc::kOk : Errc::kPermission;
    CHECK(mds.make(d, "new", S_IFDIR).code() == adding);
    CHECK(mds.link(outer, d, "link").code() == adding);
    CHECK(mds.rename(kRootInode, "outer", d, "moved").code() == adding);
  }
}

TEST_CASE("protect: unknown flags, special files, removed files and the root are refused") {
  Mds mds;
  const InodeId removed = mds.file("removed");
  REQUIRE(mds.unlink("removed", {.openBy = {mds.session()}}).ok());
  CHECK(setProtection(mds, removed, 1) == Errc::kNotFound);
  CHECK(setProtection(mds, kRootInode, 2) == Errc::kNotSupported);
  CHECK(setProtection(mds, mds.file("f"), 4) == Errc::kNotSupported);
  CHECK(setProtection(mds, mds.make(kRootInode, "p", S_IFIFO).ino(), 1) == Errc::kNotSupported);
}
