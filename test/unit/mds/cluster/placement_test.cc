#include "mds/cluster/placement.h"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::mds;

namespace {

void addOsd(ClusterMap& map, uint32_t id, uint32_t weight, std::string host = "h",
            std::string rack = "r") {
  OsdEntry e;
  e.id = OsdId{id};
  e.host = std::move(host);
  e.rack = std::move(rack);
  e.weight = weight;
  e.up = e.in = true;
  map.osds[e.id] = e;
}

Pool makePool(uint16_t replicas, uint32_t pgs) {
  Pool p;
  p.id = PoolId{1};
  p.replicas = replicas;
  p.pgs.resize(pgs);
  return p;
}

}  // namespace

TEST_CASE("a pool is placed over hosts if there are enough") {
  ClusterMap map;
  addOsd(map, 1, 10, "a");
  addOsd(map, 2, 10, "a");
  addOsd(map, 3, 10, "b");
  Pool pool = makePool(3, 128);
  chooseFailureDomain(map, pool, false);
  CHECK(pool.failureDomain == schema::FailureDomain::OSD);
  CHECK(possibleWidth(map, pool) == 3);
  pool.replicas = 2;
  chooseFailureDomain(map, pool, false);
  CHECK(pool.failureDomain == schema::FailureDomain::HOST);
  CHECK(possibleWidth(map, pool) == 2);
}

TEST_CASE("a pool has too few groups once the cluster has outgrown it, and a new pool never") {
  ClusterMap map;
  for (uint32_t osds = 1; osds <= 200; ++osds) {
    addOsd(map, osds, 10);
    CHECK(hasTooFewGroups(map, makePool(3, 1)) == (osds > 3));
    CHECK(hasTooFewGroups(map, makePool(3, 128)) == (osds > 38));
    CHECK_FALSE(hasTooFewGroups(map, makePool(3, choosePgCount(map, makePool(3, 0)))));
  }
}

TEST_CASE("only OSDs that are in, have weight and are of the pool's class are used") {
  ClusterMap map;
  for (uint32_t i = 1; i <= 6; ++i) addOsd(map, i, 10);
  map.osds[OsdId{1}].in = false;
  map.osds[OsdId{2}].weight = 0;
  map.osds[OsdId{3}].deviceClass = schema::DeviceClass::HDD;
  map.osds[OsdId{4}].up = false;  // down is not out: its data is there and it will be back
  Pool pool = makePool(1, 1024);
  auto ids = [&] {
    std::vector<uint32_t> out;
    for (const Candidate& c : candidates(map, pool)) out.push_back(c.id.value);
    return out;
  };
  CHECK(ids() == std::vector<uint32_t>{3, 4, 5, 6});
  pool.anyClass = false;
  CHECK(ids() == std::vector<uint32_t>{4, 5, 6});
}

TEST_CASE("the number of groups is a power of two that grows with the cluster") {
  ClusterMap map;
  CHECK(choosePgCount(map, makePool(3, 0)) == 128);
  for (uint32_t i = 1; i <= 30; ++i) addOsd(map, i, 10);
  CHECK(choosePgCount(map, makePool(3, 0)) == 1024);
  for (uint32_t i = 31; i <= 5000; ++i) addOsd(map, i, 10);
  CHECK(choosePgCount(map, makePool(3, 0)) == kMaxPgCount);
}

TEST_CASE("a pool of wide groups has fewer of them, so that its map fits a message") {
  ClusterMap map;
  for (uint32_t i = 1; i <= 5000; ++i) addOsd(map, i, 10);
  Pool pool;
  pool.ecData = 4;
  pool.ecParity = 2;
  CHECK(choosePgCount(map, pool) == 4096);
  pool.ecData = 16;
  pool.ecParity = 4;
  CHECK(choosePgCount(map, pool) == 2048);
  // The size estimate for a group matches its encoding with full member and joining lists.
  pool.pgs.resize(2048);
  for (auto& g : pool.pgs)
    for (uint32_t i = 0; i < 20; ++i) {
      (i < 17 ? g.osds : g.complete).emplace_back(i + 1);
      g.joining.emplace_back(i + 101);
      g.shards[OsdId(i + 1)] = g.shards[OsdId(i + 101)] = static_cast<uint8_t>(i);
    }
  for (uint16_t replicas : {0, 3}) {
    pool.replicas = replicas;
    for (auto& g : pool.pgs) {
      if (replicas == 0) continue;
      g.osds.resize(replicas);
      g.joining.resize(replicas);
      g.shards.clear();
      g.complete.clear();
    }
    ClusterMap only;
    only.pools[PoolId(1)] = pool;
    capnp::MallocMessageBuilder message(1u << 20);  // one segment, as on the wire
    only.write(message.initRoot<schema::ClusterMap>());
    const size_t bytes = 8 * message.sizeInWords();
    CHECK(bytes >= 2048 * groupBytes(pool));
    CHECK(bytes < 2048 * groupBytes(pool) + 1024);
  }
}
