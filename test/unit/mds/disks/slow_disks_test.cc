#include "mds/disks/slow_disks.h"

#include <doctest/doctest.h>

namespace cairn::mds::slow_disks_test {

TEST_CASE("a disk is slow only if it is far behind its class for minutes") {
  using enum schema::DeviceClass;
  SlowDisks disks;
  TimePoint now{};
  const auto slowAfter = [&](Duration time, uint64_t ownMs, uint64_t othersMs,
                             schema::DeviceClass own, schema::DeviceClass others) {
    for (const TimePoint end = now + time; now < end; now += 10s)
      disks.judge({{OsdId(1), own, ownMs * 1000},
                   {OsdId(2), others, othersMs * 1000},
                   {OsdId(3), others, othersMs * 1000}},
                  now);
    CHECK(disks.find(OsdId(2)) == nullptr);
    return disks.find(OsdId(1)) != nullptr;
  };
  CHECK(!slowAfter(1h, 15, 1, SSD, SSD));  // a slower model
  CHECK(!slowAfter(1h, 80, 5, HDD, HDD));
  CHECK(!slowAfter(1h, 400, 100, SSD, SSD));  // all are overloaded
  CHECK(!slowAfter(1h, 400, 0, SSD, SSD));    // the others are idle
  CHECK(!slowAfter(1h, 400, 1, HDD, SSD));
  CHECK(!slowAfter(4min, 50, 1, SSD, SSD));
  CHECK(!slowAfter(10s, 1, 1, SSD, SSD));
  CHECK(!slowAfter(4min, 50, 1, SSD, SSD));
  CHECK(slowAfter(2min, 50, 1, SSD, SSD));
  CHECK(!slowAfter(10s, 1, 1, SSD, SSD));
}

}  // namespace cairn::mds::slow_disks_test
