#include "mds/safeguards/scrub_watch.h"

#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {

TEST_CASE("scrub watch: the limit follows the OSD's intervals, and leaves time to catch up") {
  Rig rig;
  rig.startOsds(1);
  ScrubWatch watch(*rig.env, rig.state());
  const auto alerts = [&](Duration age, const char* light, const char* deep, Duration later = 10s) {
    OutMessage message;
    auto beat = message.body<schema::Heartbeat>();
    beat.setOsd(1);
    beat.initScrub().setGroupsLeft(1);
    beat.getScrub().setOldestNs(rig.env->reactor.wallNow() - age.count());
    writeUsedSettings({{"osd.scrub_interval", light}, {"osd.deep_scrub_interval", deep}},
                      beat.initSettings());
    watch.heartbeat(beat);
    rig.world.run(later);
    Health health;
    watch.judge(health);
    return !health.alerts.empty();
  };
  CHECK_FALSE(alerts(69s, "20s", "30s"));
  CHECK_FALSE(alerts(71s, "20s", "30s", 4s));
  CHECK(alerts(75s, "20s", "30s", 2s));
  CHECK_FALSE(alerts(1000h, "0s", "0s"));
  CHECK_FALSE(alerts(89s, "0s", "30s"));
  CHECK(alerts(91s, "0s", "30s"));
  rig.osds[0]->stopBeating();
  CHECK_FALSE(alerts(91s, "0s", "30s"));
}

}  // namespace cairn::mds::test
