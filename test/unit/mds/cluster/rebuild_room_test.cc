#include "mds/cluster/rebuild_room.h"

#include <doctest/doctest.h>

#include "common/base/units.h"
#include "mds/cluster/targets.h"

using namespace cairn;
using namespace cairn::mds;

namespace {

// Three copies on hosts with OSDs of 100 GiB.
struct FillingCluster {
  FillingCluster(uint32_t hosts, uint32_t disks) {
    for (uint32_t i = 0; i < hosts * disks; ++i) {
      OsdEntry& osd = map.osds[OsdId(i + 1)];
      osd.id = OsdId(i + 1);
      osd.host = "h" + std::to_string(i / disks);
      osd.weight = 1;
      osd.up = osd.in = true;
      osd.bytesTotal = 100 * kGiB;
    }
    pool.replicas = 3;
    pool.failureDomain = schema::FailureDomain::HOST;
    pool.pgs.resize(256);
    Members targets;
    correct(map, pool, {}, targets);
    for (size_t g = 0; g < targets.size(); ++g) pool.pgs[g].osds = targets[g];
  }
  std::string warningAt(uint64_t percent) {
    for (auto& [id, osd] : map.osds) osd.bytesUsed = percent * kGiB;
    return room.warning(map, {{pool.id, percent * kGiB * map.osds.size() / 3}}).value_or("unknown");
  }

  ClusterMap map;
  Pool& pool = map.pools[PoolId()];
  RebuildRoom room;
};

}  // namespace

TEST_CASE("rebuild room: on three hosts, a disk's data must fit on its own host") {
  FillingCluster c(3, 2);
  CHECK(c.warningAt(48).empty());
  CHECK(c.warningAt(52).starts_with("if osd."));
  CHECK(c.warningAt(48).empty());
  CHECK(FillingCluster(3, 1).warningAt(95).empty());  // nothing can be rebuilt
}

TEST_CASE("rebuild room: on four hosts, a host's data must fit on the others") {
  FillingCluster c(4, 4);
  CHECK(c.warningAt(73).empty());
  CHECK(c.warningAt(77).contains("cairn plan --lose host=h"));
}

TEST_CASE("rebuild room: the result stays while groups lack members") {
  FillingCluster c(3, 2);
  const std::string warning = c.warningAt(60);
  c.pool.pgs[0].osds.pop_back();
  CHECK(c.warningAt(10) == warning);
  c.room = {};
  CHECK(c.warningAt(60) == "unknown");
}

TEST_CASE("rebuild room: a short warning is no alert") {
  FillingCluster c(3, 2);
  const auto alerts = [&](uint64_t percent, Duration at) {
    c.warningAt(percent);
    return !c.room.lastingWarning(c.map, {{c.pool.id, 2 * percent * kGiB}}, TimePoint(at))
                .value_or("")
                .empty();
  };
  CHECK_FALSE(alerts(60, 0s));
  CHECK_FALSE(alerts(40, 20s));
  CHECK_FALSE(alerts(60, 70s));
  CHECK(alerts(60, 130s));
}
