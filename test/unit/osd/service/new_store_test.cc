#include "osd/service/new_store.h"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::osd;

namespace {

// Two OSDs with the two copies of one group.
ClusterMap twoOsds() {
  ClusterMap map;
  for (uint32_t i : {1, 2}) {
    OsdEntry osd;
    osd.id = OsdId{i};
    osd.addr = "storage" + std::to_string(i) + ":7800";
    osd.host = "storage" + std::to_string(i);
    osd.up = i == 2;
    map.osds[osd.id] = osd;
  }
  Pool pool;
  pool.id = PoolId{1};
  pool.replicas = 2;
  pool.pgs.resize(1);
  pool.pgs[0].osds = {OsdId{2}};
  map.pools[pool.id] = pool;
  return map;
}

Result<void> asked(const ClusterMap& map, const std::string& host, Replace replace) {
  return mayMakeStore(map, {Endpoint{host, 7800}}, replace, "/data");
}

}  // namespace

TEST_CASE("a new store is made where no OSD of the cluster was") {
  CHECK(asked(twoOsds(), "storage3", Replace::kNever));
  CHECK(asked({}, "storage1", Replace::kNever));
}

TEST_CASE("no new store takes the place of an OSD whose disk may only be missing") {
  const auto refused = asked(twoOsds(), "storage1", Replace::kNever);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Errc::kExists);
  for (const char* word : {"/data", "osd.1", "mount its disk", "cairn osd rm 1"})
    CHECK_MESSAGE(refused.error().message.find(word) != std::string::npos, word);
  // One of several addresses that this machine has is enough.
  CHECK_FALSE(
      mayMakeStore(twoOsds(), {{"10.0.0.1", 7800}, {"storage1", 7800}}, Replace::kNever, "/data"));
}

TEST_CASE("a new store takes the place of an OSD that the others can spare") {
  ClusterMap map = twoOsds();
  CHECK(asked(map, "storage1", Replace::kSpared));
  map.pools[PoolId{1}].pgs[0].osds = {OsdId{1}};
  const auto refused = asked(map, "storage1", Replace::kSpared);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message.find("--lose-data") != std::string::npos);
  CHECK(asked(map, "storage1", Replace::kAlways));
  // An OSD that left while the group was too small to take writes also has all the data.
  map.pools[PoolId{1}].pgs[0].complete = {OsdId{2}};
  CHECK(asked(map, "storage1", Replace::kSpared));
}

TEST_CASE("each address of the machine is checked for an OSD that cannot be spared") {
  ClusterMap map = twoOsds();
  map.osds[OsdId{2}].up = false;
  map.pools[PoolId{1}].pgs[0].osds = {OsdId{1}};
  CHECK(asked(map, "storage2", Replace::kSpared));
  CHECK_FALSE(
      mayMakeStore(map, {{"storage2", 7800}, {"storage1", 7800}}, Replace::kSpared, "/data"));
}

TEST_CASE("the address of an OSD that is up is nobody else's") {
  for (Replace replace : {Replace::kNever, Replace::kSpared, Replace::kAlways})
    CHECK(asked(twoOsds(), "storage2", replace).error().code == Errc::kBusy);
}
