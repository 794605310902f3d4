// The free space of a pool.
#include "common/cluster/capacity.h"

#include <doctest/doctest.h>

#include "common/base/units.h"

using namespace cairn;

TEST_CASE("a pool with too few OSDs to accept writes has no free space") {
  ClusterMap map;
  Pool pool;
  pool.replicas = 0;
  pool.ecData = 3;
  pool.ecParity = 2;
  PlacementGroup& group = pool.pgs.emplace_back();
  for (uint32_t i = 1; i <= 3; ++i) {
    OsdEntry& osd = map.osds[OsdId{i}];
    osd.up = osd.in = true;
    osd.bytesTotal = 100 * kGiB;
    group.osds.emplace_back(i);
  }
  pool.minSize = 4;
  CHECK(capacity(map, pool).bytesFree == 0);
  pool.minSize = 3;
  CHECK(capacity(map, pool).bytesFree != 0);
  // An outage does not make the pool look full.
  map.osds[OsdId{3}].up = false;
  group.osds.pop_back();
  group.complete = {OsdId{3}};
  CHECK(capacity(map, pool).bytesFree != 0);
}

TEST_CASE("a hybrid pool is as large as the class that fills first") {
  ClusterMap map;
  Pool pool;
  pool.replicas = 3;
  pool.ssdCopies = 1;
  PlacementGroup& group = pool.pgs.emplace_back();
  for (uint32_t i = 1; i <= 3; ++i) {
    OsdEntry& osd = map.osds[OsdId{i}];
    osd.up = osd.in = true;
    osd.deviceClass = i == 1 ? schema::DeviceClass::SSD : schema::DeviceClass::HDD;
    osd.bytesTotal = (i == 1 ? 10 : 1000) * kGiB;
    osd.bytesUsed = (i == 1 ? 1 : 500) * kGiB;
    group.osds.emplace_back(i);
  }
  CHECK(capacity(map, pool).bytesTotal == 10 * kGiB);
  CHECK(capacity(map, pool).bytesFree == 9 * kGiB);
}
