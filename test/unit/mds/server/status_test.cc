#include "mds/server/status.h"

#include <doctest/doctest.h>

#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "mds/server/pool_bytes.h"

using namespace cairn;
using namespace cairn::mds;

namespace {

ClusterMap cluster() {
  ClusterMap map;
  for (uint32_t i = 1; i <= 4; ++i) {
    OsdEntry e;
    e.id = OsdId{i};
    e.addr = "h:780" + std::to_string(i);
    e.host = "h";
    e.weight = 10;
    e.up = e.in = true;
    e.bytesTotal = 100 * kGiB;
    e.bytesUsed = 30 * kGiB;
    map.osds[e.id] = e;
  }
  Pool p;
  p.id = PoolId{1};
  p.name = "default";
  p.replicas = 2;
  p.pgs.resize(2);
  p.pgs[0] = {MapEpoch{1}, {OsdId{1}, OsdId{2}}, {}, {}, {}};
  p.pgs[1] = {MapEpoch{1}, {OsdId{3}, OsdId{1}}, {}, {}, {}};
  map.pools[p.id] = p;
  return map;
}

Health judged(const ClusterMap& map) {
  return judge(map, [](OsdId) { return Duration(12s); }, 0);
}

}  // namespace

TEST_CASE("a whole cluster is ok and has no problems") {
  CHECK(judged(cluster()).text == "ok");
  CHECK(judged(cluster()).problems.empty());
}

TEST_CASE("a group is as good as the worst that is true of it") {
  ClusterMap map = cluster();
  Pool& pool = map.pools[PoolId{1}];
  PlacementGroup& pg = pool.pgs[0];
  pg.joining = {OsdId{3}};
  CHECK(pgState(map, pool, pg) == PgState::kRecovering);
  CHECK(judged(map).text == "ok");  // all copies are there; that data moves is no problem
  CHECK(judged(map).problems.empty());
  pg.osds = {OsdId{1}};
  CHECK(pgState(map, pool, pg) == PgState::kDegraded);
  pool.minSize = 2;
  CHECK(pgState(map, pool, pg) == PgState::kUnavailable);
  pool.minSize = 1;
  map.osds[OsdId{1}].up = false;
  CHECK(pgState(map, pool, pg) == PgState::kUnavailable);
  const PgCounts n = countPgs(map, pool);
  CHECK(n.clean == 1);
  CHECK(n.unavailable == 1);
  CHECK(n.recovering + n.degraded == 0);
}

TEST_CASE("of an erasure code it is different shards that count") {
  ClusterMap map = cluster();
  Pool& pool = map.pools[PoolId{1}];
  pool.replicas = 0;
  pool.ecData = 2;
  pool.ecParity = 1;
  pool.minSize = 2;
  pool.pgs.resize(1);
  PlacementGroup& pg = pool.pgs[0];
  pg.osds = {OsdId{1}, OsdId{2}, OsdId{3}};
  pg.shards = {{OsdId{1}, 0}, {OsdId{2}, 1}, {OsdId{3}, 2}, {OsdId{4}, 1}};
  CHECK(pgState(map, pool, pg) == PgState::kClean);
  pg.osds = {OsdId{1}, OsdId{2}, OsdId{4}};  // shard 1 twice
  CHECK(pgState(map, pool, pg) == PgState::kDegraded);
  REQUIRE(judged(map).problems.size() == 1);
  CHECK(judged(map).problems[0] ==
        "pool default: of its 1 placement groups, 1 have fewer shards than they should");
  pg.osds = {OsdId{2}, OsdId{4}};
  CHECK(pgState(map, pool, pg) == PgState::kUnavailable);
  // The group waits for a member that left meanwhile, as long as the others are too few.
  pg.complete = {OsdId{3}};
  map.osds[OsdId{3}].up = false;
  CHECK(judged(map).problems[0].find("1 placement groups of default wait for its data") !=
        std::string::npos);
  pg.osds = {OsdId{1}, OsdId{2}};
  CHECK(judged(map).problems[0].find("other OSDs serve its data") != std::string::npos);
}

TEST_CASE("an OSD that is down is named, with what follows") {
  ClusterMap map = cluster();
  Pool& pool = map.pools[PoolId{1}];
  map.osds[OsdId{2}].up = false;
  pool.pgs[0].osds = {OsdId{1}};
  Health h = judged(map);
  CHECK(h.text == "degraded");
  REQUIRE(h.problems.size() == 2);
  CHECK(h.problems[0] ==
        "osd.2 at h:7802 on h has been down for 12 s: other OSDs serve its data; start cairn-osd "
        "there again, or, if its disk is gone for good: cairn osd rm 2");
  CHECK(h.problems[1] ==
        "pool default: of its 2 placement groups, 1 have fewer copies than they should");
  map.osds[OsdId{1}].up = false;
  pool.pgs[1].osds = {OsdId{3}};
  h = judged(map);
  CHECK(h.text == "unavailable");
  REQUIRE(h.problems.size() == 3);
  CHECK(h.problems[0].find("1 placement groups of default wait for its data") != std::string::npos);
  CHECK(h.problems[2].contains(
      "1 are unavailable until OSDs are back (writes wait, and reads may wait), 1 have fewer"));
  // A down OSD degrades the status even if it holds no data.
  map = cluster();
  map.osds[OsdId{4}].up = false;
  CHECK(judged(map).text == "degraded");
  // It does not if an administrator has marked it out.
  map.osds[OsdId{4}].in = false;
  CHECK(judged(map).text == "ok");
  map.osds[OsdId{4}].autoOut = true;
  CHECK(judged(map).text == "degraded");
}

TEST_CASE("other OSDs are not said to serve the data of groups that are unavailable") {
  ClusterMap map = cluster();
  Pool& pool = map.pools[PoolId{1}];
  pool.replicas = 3;
  pool.minSize = 2;
  // osd.2 went down first, so no group lists it.
  for (PlacementGroup& pg : pool.pgs) {
    pg.osds = {OsdId{1}};
    pg.complete = {OsdId{3}};
  }
  for (uint32_t id : {2, 3, 4}) map.osds[OsdId{id}].up = false;
  map.osds[OsdId{4}].in = false;
  const Health h = judged(map);
  REQUIRE(h.problems.size() == 4);
  for (size_t i : {0, 1})
    CHECK(
        h.problems[i].contains(": 2 placement groups of default are unavailable and may need it"));
  CHECK(h.problems[2].contains("nothing waits for it"));
  for (PlacementGroup& pg : pool.pgs) pg = {};  // never placed
  CHECK_FALSE(judged(map).problems[0].contains("may need it"));
}

TEST_CASE("a pool that could not be placed says what it needs") {
  ClusterMap map = cluster();
  map.pools[PoolId{1}].pgs[1].osds.clear();
  map.pools[PoolId{1}].failureDomain = schema::FailureDomain::HOST;
  Health h = judged(map);
  CHECK(h.text == "unavailable");
  REQUIRE(h.problems.size() == 1);
  CHECK(h.problems[0] == "pool default needs 2 hosts and has 1: start more cairn-osd");
}

TEST_CASE("an OSD that is out is named if its data cannot move") {
  ClusterMap map = cluster();
  map.osds[OsdId{3}].in = map.osds[OsdId{4}].in = false;
  CHECK(judged(map).problems.empty());
  map.osds[OsdId{2}].in = false;
  Health h = judged(map);
  CHECK(h.text == "ok");            // all copies are there
  REQUIRE(h.problems.size() == 2);  // osd.4 holds no data
  CHECK(h.problems[0] ==
        "osd.2 is out, but its data cannot move: pool default needs 2 OSDs and has 1: start more "
        "cairn-osd (in an embedded cluster: cairn osd add), or take it back: cairn osd in 2");
  // An OSD that is down has left its groups, and its data cannot be rebuilt either.
  map.osds[OsdId{2}].up = false;
  map.pools[PoolId{1}].pgs[0].osds = {OsdId{1}};
  CHECK(judged(map).problems[1].starts_with("osd.2 is out, but its data cannot move"));
}

TEST_CASE("an almost full OSD is named") {
  ClusterMap map = cluster();
  map.osds[OsdId{1}].bytesUsed = 95 * kGiB;
  REQUIRE(judged(map).problems.size() == 1);
  CHECK(judged(map).problems[0].starts_with("osd.1 is 9"));
}

TEST_CASE("capacity is what users can store") {
  ClusterMap map = cluster();
  Pool& pool = map.pools[PoolId{1}];
  auto used = [&] { return capacity(map, pool).bytesTotal - capacity(map, pool).bytesFree; };
  CHECK(used() == 60 * kGiB);
  // osd.1 is in both groups, as with a weight that was set by hand: it is full first.
  CHECK(capacity(map, pool).bytesFree == 70 * kGiB);
  // 140 GiB would fit if the chunks spread exactly evenly.
  pool.pgs[1].osds = {OsdId{3}, OsdId{4}};
  CHECK(capacity(map, pool).bytesFree / kGiB == 132);
  map.osds[OsdId{4}].in = false;
  CHECK(used() == 45 * kGiB);
  map.osds[OsdId{3}].deviceClass = schema::DeviceClass::HDD;
  pool.anyClass = false;
  CHECK(used() == 30 * kGiB);
  pool.replicas = 0;
  pool.ecData = 4;
  pool.ecParity = 1;
  CHECK(used() == 48 * kGiB);
}

TEST_CASE("used bytes are shared out by the pools' chunks") {
  ClusterMap map = cluster();
  Pool second = map.pools[PoolId{1}];
  second.id = PoolId{2};
  second.replicas = 1;
  map.pools[second.id] = second;
  // 120 GiB in all: 10 chunks twice and 20 once, so each has half of it.
  auto bytes = poolBytes(map, {{PoolId{1}, 10}, {PoolId{2}, 20}}, {});
  CHECK(bytes[PoolId{1}] == 30 * kGiB);
  CHECK(bytes[PoolId{2}] == 60 * kGiB);
  CHECK(poolBytes(map, {}, {})[PoolId{1}] == 0);
  // 10 chunks take as much space with a 2+2 code as with two copies.
  Pool& code = map.pools[PoolId{2}];
  code.replicas = 0;
  code.ecData = code.ecParity = 2;
  bytes = poolBytes(map, {{PoolId{1}, 10}, {PoolId{2}, 10}}, {});
  CHECK(bytes[PoolId{1}] == 30 * kGiB);
  CHECK(bytes[PoolId{2}] == 30 * kGiB);
}

TEST_CASE("the size of a pool follows the OSDs' reports, also while some are missing") {
  ClusterMap map = cluster();
  const PoolId pool{1};
  std::map<OsdId, Activity> reports;
  for (auto [osd, gib] : {std::pair{1u, 12u}, {2u, 5u}, {3u, 7u}, {4u, 99u}})  // osd.4 is no member
    reports[OsdId(osd)].stored.emplace()[pool] = gib * kGiB;
  CHECK(poolBytes(map, {}, reports)[pool] == 12 * kGiB);
  reports[OsdId(2)].stored.reset();
  reports[OsdId(3)].stored.emplace()[pool] = 11 * kGiB;
  map.pools[pool].pgs[0].joining = {OsdId(3)};
  CHECK(poolBytes(map, {}, reports)[pool] == 12 * kGiB);
}

TEST_CASE("the first OSD that is full ends what users can store, and is named") {
  ClusterMap map = cluster();
  Pool& pool = map.pools[PoolId{1}];
  pool.pgs[1].osds = {OsdId{3}, OsdId{4}};
  // Reserved space does not count as capacity.
  for (auto& [id, osd] : map.osds) osd.bytesReserved = 10 * kGiB;
  CHECK(capacity(map, pool).bytesTotal / kGiB == 173);
  CHECK(capacity(map, pool).bytesFree / kGiB == 113);
  // osd.2 is in one of two groups: it gets about half of the data.
  map.osds[OsdId{2}].bytesUsed = 85 * kGiB;
  CHECK(capacity(map, pool).bytesFree / kGiB == 8);
  CHECK(judged(map).text == "ok");
  map.osds[OsdId{2}].bytesUsed = 90 * kGiB;
  CHECK(capacity(map, pool).bytesFree == 0);
  CHECK(judged(map).text == "degraded");
  REQUIRE(judged(map).problems.size() == 1);
  CHECK(judged(map).problems[0].starts_with("osd.2 is full"));
}

TEST_CASE("moves that wait for room are a problem, with the ways out") {
  ClusterMap map = cluster();
  PlacementGroup& pg = map.pools[PoolId{1}].pgs[0];
  pg.joining = {OsdId{4}};
  map.osds[OsdId{2}].in = false;
  OsdEntry& joiner = map.osds[OsdId{4}];
  joiner.bytesReserved = 20 * kGiB;
  joiner.bytesUsed = 78 * kGiB;
  CHECK(judged(map).problems.empty());
  joiner.bytesUsed = 79 * kGiB;
  CHECK(judged(map).text == "ok");
  REQUIRE(judged(map).problems.size() == 1);
  CHECK(judged(map).problems[0].contains("wait for room on osd.4"));
  CHECK(judged(map).problems[0].ends_with("cairn osd in 2"));
  pg.osds = {OsdId{1}};  // a rebuild does not wait
  for (const std::string& problem : judged(map).problems) CHECK_FALSE(problem.contains("room"));
}

TEST_CASE("copies on one host are pointed out once there are enough hosts") {
  ClusterMap map = cluster();
  map.pools[PoolId{1}].failureDomain = schema::FailureDomain::OSD;
  CHECK(judgeDomains(map).empty());
  map.osds[OsdId{3}].host = "other";
  REQUIRE(judgeDomains(map).size() == 1);
  CHECK(judgeDomains(map)[0].ends_with("cairn pool set default failure-domain=host"));
  map.osds[OsdId{2}].host = "third";
  CHECK(judgeDomains(map).empty());
}
