#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds::test;

TEST_CASE("a conditional removal spares a file that was replaced or written") {
  Rig rig;
  rig.startOsds(3);
  Client client(rig.world);
  REQUIRE(client.openSession().code() == Errc::kOk);
  for (const bool byRename : {false, true}) {
    const InodeId ino = inoOf(client.create(kRootInode, "f"));
    if (byRename) REQUIRE(client.create(kRootInode, "next").code() == Errc::kOk);
    const int64_t mtimeNs = rig.state().inode(ino)->mtimeNs;
    const auto removeIf = [&](uint64_t number, uint64_t size, int64_t timeNs) {
      return client.mutate([&](schema::Mutation::Builder m) {
        (byRename ? changes::rename(kRootInode, "next", kRootInode, "f")
                  : changes::unlink(kRootInode, "f"))(m);
        auto only = byRename ? m.getRename().initOnly() : m.getRemove().initOnly();
        only.setIno(number);
        only.setSize(size);
        only.setMtimeNs(timeNs);
      });
    };
    CHECK(removeIf(ino.value + 1, 0, mtimeNs).code() == Errc::kBusy);
    CHECK(removeIf(ino.value, 1, mtimeNs).code() == Errc::kBusy);
    CHECK(removeIf(ino.value, 0, mtimeNs - 1).code() == Errc::kBusy);
    CHECK(inoOf(client.lookup(kRootInode, "f")) == ino);
    CHECK(removeIf(ino.value, 0, mtimeNs).code() == Errc::kOk);
  }
}
