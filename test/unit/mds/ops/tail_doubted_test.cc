#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

TEST_CASE("tailDoubted: everybody has to clean the tail, once, also who wrote it") {
  Mds mds;
  const uint64_t s = mds.session(), t = mds.session();
  auto f = mds.make(kRootInode, "f", S_IFREG | 0644, {.open = true}, {.session = s}).ino();
  mds.commit(f, 1000, false, {.session = s});
  mds.alloc(f, 1, 2, {.session = s});
  auto unclean = [&](uint64_t id) { return mds.inode(f).tailUncleanFor(SessionId(id)); };
  auto doubt = [&](uint64_t size) {
    return mds.run([&](auto m) {
      m.initTailDoubted().setIno(f.value);
      m.getTailDoubted().setSize(size);
    });
  };
  const auto before = mds.inode(f);
  CHECK(doubt(999).ok());  // the file has another size
  CHECK_FALSE(unclean(s));
  CHECK(doubt(1000).ok());
  CHECK(unclean(s));
  CHECK(unclean(t));
  CHECK(mds.inode(f).ctimeNs == before.ctimeNs);
  CHECK(mds.inode(f).dataVersion == before.dataVersion);
  CHECK(mds.inode(f).changeVersion > before.changeVersion);
  CHECK(mds.tailCleaned(f, 1000, {.session = s}).ok());
  CHECK_FALSE(unclean(s));
  CHECK(mds.inode(f).chunkCount == 1);  // the chunks past the end were removed
}
