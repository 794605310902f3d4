#include "client/fuse/page_keeper.h"

#include <doctest/doctest.h>

#include "common/base/units.h"

using namespace cairn;
using namespace cairn::client;

TEST_CASE("page keeper: only an unbroken series of writes is hidden") {
  constexpr InodeId kFile{7};
  PageKeeper keeper;
  keeper.filled(kFile, true);
  keeper.written(kFile, 1, 2);
  keeper.written(kFile, 2, 3);
  CHECK(keeper.mtimeForRead(kFile, 3, kGiB) == 1);
  CHECK_FALSE(keeper.mtimeForRead(kFile, 4, kGiB));  // after another change
  keeper.written(kFile, 4, 5);
  keeper.filled(kFile, true);
  CHECK(keeper.mtimeForRead(kFile, 5, kGiB) == 4);
  keeper.shown(kFile, 5);
  CHECK_FALSE(keeper.mtimeForRead(kFile, 5, kGiB));
}

TEST_CASE("page keeper: more cached pages justify more requests, up to a limit") {
  const auto hiddenReads = [](int fills, uint64_t size = kGiB) {
    constexpr InodeId kFile{7};
    PageKeeper keeper;
    for (int i = 0; i < fills; ++i) keeper.filled(kFile, true);
    keeper.written(kFile, 1, 2);
    int reads = 0;
    while (keeper.mtimeForRead(kFile, 2, size)) ++reads;
    return reads;
  };
  CHECK(hiddenReads(0) < hiddenReads(100));
  CHECK(hiddenReads(10'000) == hiddenReads(20'000));
  CHECK(hiddenReads(10'000, 64 * kKiB) == 0);
}
