#include "mds/safeguards/backup_watch.h"

#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {

TEST_CASE("backup watch: a copy that died with the server is missed until it is forgotten") {
  Rig rig;
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  LiveConfig live(mdsSettings(), Config::load(mdsSettings(), std::nullopt, {}).value(),
                  admin.env.log);
  rig.options.server.live = &live;
  const auto alertsAfterRestart = [&](Duration time) {
    rig.restartMds(sim::Crash::kProcess);
    rig.world.run(time);
    const Got got = admin.call([](auto r) { r.setAlerts(); });
    for (auto alert : got.reply().getAlerts().getAlerts())
      if (alert.getSubject() == "copy") return true;
    return false;
  };
  CHECK_FALSE(alertsAfterRestart(16min));
  admin.call([](auto r) {
    r.initDump().setList(true);
    r.getDump().setCaughtUp(true);
  });
  CHECK_FALSE(alertsAfterRestart(14min));
  CHECK(alertsAfterRestart(16min));
  CHECK(alertsAfterRestart(2min));
  admin.call([](auto r) { r.initMutate().initConfigUnset().setName("mds.backup_max_lag"); });
  CHECK_FALSE(alertsAfterRestart(1min));
  rig.stopMds();  // it uses `live`
}

}  // namespace cairn::mds::test
