#include "test/sim/administrator.h"

#include <doctest/doctest.h>

#include <utility>

namespace cairn::sim::test {

Result<void> Administrator::setPool(const std::function<void(schema::PoolSet::Builder)>& fill) {
  SimCluster& c = load_.cluster;
  return c.tryToAdminister([&](schema::Mutation::Builder m) {
    auto set = m.initPoolSet();
    set.setName(c.poolName());
    fill(set);
  });
}

void Administrator::setClass() {
  const uint64_t which = load_.cluster.world.random().below(3);
  // Refused if the class has too few OSDs.
  (void)setPool([which](schema::PoolSet::Builder set) {
    set.setSetClass(true);
    set.setAnyClass(which == 0);
    set.setDeviceClass(which == 1 ? schema::DeviceClass::SSD : schema::DeviceClass::HDD);
  });
}

void Administrator::setSizes() {
  SimCluster& c = load_.cluster;
  const uint64_t random = c.world.random().next();
  (void)setPool([&](schema::PoolSet::Builder set) {
    if (c.options().striped) {
      const StripedPool& pool = *c.options().striped;
      set.setSetMinSize(true);
      set.setMinSize(static_cast<uint16_t>(pool.data + random % 2));
    } else {
      set.setSetReplicas(true);
      set.setReplicas(static_cast<uint16_t>(2 + random % 2));
    }
  });
}

void Administrator::weigh(size_t osd, uint32_t weight) {
  load_.cluster.administer([&](schema::Mutation::Builder m) {
    auto set = m.initOsdSet();
    set.setId(load_.cluster.osd(osd).id().value);
    set.setSetWeight(true);
    set.setWeight(weight);
  });
}

void Administrator::pause(bool paused) {
  load_.cluster.administer([&](schema::Mutation::Builder m) { m.setRebalancePause(paused); });
}

void Administrator::replace(size_t osd) {
  SimCluster& c = load_.cluster;
  pause(false);
  const OsdId old = c.osd(osd).id();
  c.putIn(old, false);
  // Keep the OSD if its data has no other place to go.
  if (!c.world.runUntil([&] { return load_.over() || !c.uses(old); }, 20s) || c.uses(old)) {
    out_.insert(osd);
    return;
  }
  c.loseOsd(osd);
  REQUIRE_MESSAGE(c.world.runUntil([&] { return !c.metadata().map().osd(old)->up; }, 30s),
                  "it is not called down");
  c.removeOsd(old);
  out_.erase(osd);
  c.startOsd(osd);
}

void Administrator::act() {
  SimCluster& c = load_.cluster;
  Random& random = c.world.random();
  const size_t osd = random.below(c.osds());
  switch (random.below(8)) {
    case 0:
    case 1:
      if (out_.erase(osd) != 0) {
        c.putIn(c.osd(osd).id(), true);
      } else {
        c.putIn(c.osd(osd).id(), false);
        out_.insert(osd);
      }
      break;
    case 2:
      weigh(osd, static_cast<uint32_t>(random.below(4) * 500));
      break;
    case 3:
      pause(random.chance(1, 2));
      break;
    case 4:
    case 5:
      setClass();
      break;
    case 6:
      setSizes();
      break;
    default:
      replace(osd);
  }
}

void Administrator::finish() {
  SimCluster& c = load_.cluster;
  pause(false);
  for (size_t osd : std::exchange(out_, {})) c.putIn(c.osd(osd).id(), true);
  const Result<void> done = setPool([&](schema::PoolSet::Builder set) {
    set.setSetClass(true);
    set.setAnyClass(true);
    if (c.options().striped) return;
    set.setSetReplicas(true);
    set.setReplicas(c.options().replicas);
  });
  REQUIRE_MESSAGE(done.has_value(), done.error().text());
}

}  // namespace cairn::sim::test
