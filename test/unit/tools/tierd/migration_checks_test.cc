#include "tools/tierd/migration_checks.h"

#include <doctest/doctest.h>

#include "common/base/units.h"

namespace cairn::tiering {
namespace {

// Three OSDs of 100 MiB, each with 60 MiB in use, and two pools over all of them.
struct TwoPools {
  ClusterMap map;
  Pool copies, code;

  TwoPools() {
    PlacementGroup group;
    for (OsdId id : {OsdId(1), OsdId(2), OsdId(3)}) {
      OsdEntry& osd = map.osds[id];
      osd.up = osd.in = true;
      osd.bytesTotal = 100 * kMiB;
      osd.bytesUsed = 60 * kMiB;
      group.osds.push_back(id);
    }
    copies.pgs = code.pgs = {group, group};
    copies.replicas = 3;
    copies.minSize = 2;
    code.replicas = 0;
    code.ecData = 2;
    code.ecParity = 1;
  }
  bool fits(const Pool& from, const Pool& to, uint64_t mib, uint64_t doubtfulMib = 0) {
    return checkRoomToMigrate(map, from, to, mib * kMiB, doubtfulMib * kMiB).has_value();
  }
};

}  // namespace

TEST_CASE_FIXTURE(TwoPools, "a migration counts the room that it frees") {
  CHECK(fits(copies, copies, 60));
  CHECK(fits(code, copies, 58));
  CHECK_FALSE(fits(code, copies, 62));
}

TEST_CASE_FIXTURE(TwoPools, "a migration needs room for its first copy") {
  map.osds[OsdId(2)].bytesUsed = 91 * kMiB;
  CHECK_FALSE(fits(copies, code, 60));
}

TEST_CASE_FIXTURE(TwoPools, "a migration needs room for shared blocks, but not for holes") {
  CHECK_FALSE(fits(copies, code, 1000));
  CHECK(fits(copies, code, 1000, 990));
}

TEST_CASE_FIXTURE(TwoPools, "a migration needs room for data that it decompresses") {
  copies.compression = Compression::kLz4;
  CHECK_FALSE(fits(copies, code, 200));
  code.compression = Compression::kZstd;
  CHECK(fits(copies, code, 200));
}

TEST_CASE_FIXTURE(TwoPools, "a migration needs nine whole groups in ten, and no unavailable one") {
  copies.pgs.assign(10, code.pgs[0]);
  copies.pgs[0].osds.pop_back();
  CHECK(checkTakesWrites(map, copies));
  SUBCASE("two lack a member") {
    copies.pgs[1].osds.pop_back();
  }
  SUBCASE("one is unavailable") {
    copies.pgs[0].osds.pop_back();
  }
  CHECK_FALSE(checkTakesWrites(map, copies));
}

TEST_CASE("migration: the final error points to the list of causes only if there is one") {
  CHECK(unfinishedMigration("old", 1).message.contains("listed"));
  CHECK_FALSE(unfinishedMigration("old", 0).message.contains("listed"));
}

}  // namespace cairn::tiering
