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
  CHECK(alerts(76s, "20s", "30s", 2s));
  CHECK_FALSE(alerts(1000h, "0s", "0s"));
  CHECK_FALSE(alerts(89s, "0s", "30s"));
  CHECK(alerts(91s, "0s", "30s"));
  rig.osds[0]->stopBeating();
  CHECK_FALSE(alerts(102s, "0s", "30s"));
}

TEST_CASE("scrub watch: progress holds the alert back, but does not hide a stuck group") {
  Rig rig;
  rig.startOsds(1);
  ScrubWatch watch(*rig.env, rig.state());
  const auto alerts = [&](WallNs oldestNs, uint64_t groupsLeft) {
    OutMessage message;
    auto beat = message.body<schema::Heartbeat>();
    beat.setOsd(1);
    beat.initScrub().setGroupsLeft(groupsLeft);
    beat.getScrub().setOldestNs(oldestNs);
    writeUsedSettings({{"osd.scrub_interval", "20s"}}, beat.initSettings());
    watch.heartbeat(beat);
    rig.world.run(3s);
    Health health;
    watch.judge(health);
    return !health.alerts.empty();
  };
  for (WallNs oldestNs : {1, 2, 3}) CHECK_FALSE(alerts(oldestNs, 9));
  for (uint64_t left : {3, 2, 1}) CHECK_FALSE(alerts(3, left));
  for (uint64_t left : {2, 1, 2, 1}) CHECK(alerts(3, left));
}

}  // namespace cairn::mds::test
