// What the leader records, and what a new leader makes of it.
#include "mds/history/service.h"

#include "common/tiering/rule.h"
#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;

namespace {

struct HistoryRig : Rig {
  HistoryRig() {
    options.server.osdOutAfter = 1min;
    stopMds();
    startMds();
    startOsds(3);
    pass(2s);
  }
  void pass(Duration time) {
    until([] { return false; }, time);
  }
  std::vector<HistoryEvent> events(const std::string& kind) {
    auto all = state().history(0, SIZE_MAX).value();
    std::erase_if(all, [&](const HistoryEvent& e) { return e.kind != kind; });
    return all;
  }
  // Each alert's kind and subject, and whether it is planned.
  std::map<HistoryEvent::Topic, bool> alerts() {
    std::map<HistoryEvent::Topic, bool> all;
    const Got got = admin.call([](auto r) { r.setAlerts(); });
    for (auto a : got.reply().getAlerts().getAlerts())
      all[HistoryEvent::read(a).topic()] = a.getPlanned();
    return all;
  }
  Peer admin{world, "admin", {schema::Hello::Role::ADMIN, {}, 0}};
};

}  // namespace

TEST_CASE_FIXTURE(HistoryRig, "history: an outage keeps its duration across a power loss") {
  osds[2]->stopBeating();
  pass(70s);
  REQUIRE(events("osd-out").size() == 1);
  CHECK(events("osd-out")[0].text.contains("mds.osd_out_after"));
  restartMds(sim::Crash::kProcess);
  pass(10s);
  osds[2]->keepBeating(300ms);
  pass(3s);
  syncAll();
  pass(3s);
  restartMds(sim::Crash::kPower);
  for (const char* kind : {"osd-down", "pool-degraded"}) {
    const auto found = events(kind);
    REQUIRE(found.size() == 2);
    CHECK(found[1].phase == HistoryEvent::Phase::END);
    CHECK(found[1].lastedSec >= 76);
    CHECK(found[1].lastedSec <= 86);
  }
  CHECK(events("osd-join").size() == 3);
  CHECK(events("osd-in").size() == 1);
}

TEST_CASE_FIXTURE(HistoryRig, "history: a flapping OSD displaces only its own events") {
  const auto flap = [this](FakeOsd& osd) {
    osd.stopBeating();
    pass(4s);
    osd.keepBeating(300ms);
    pass(2s);
  };
  flap(*osds[1]);
  for (int i = 0; i < 55; ++i) {
    flap(*osds[2]);
    if (i == 30) restartMds(sim::Crash::kProcess);
  }
  const auto found = events("osd-down");
  CHECK(std::ranges::count(found, osds[2]->id, &HistoryEvent::osd) ==
        HistoryRetention::kPerOsdTopic);
  CHECK(std::ranges::count(found, osds[1]->id, &HistoryEvent::osd) == 2);
}

TEST_CASE_FIXTURE(HistoryRig,
                  "history: a lasting alert causes no commands, and a restart does not end it") {
  osds[0]->bytesUsed = 95 * kGiB;
  osds[1]->unfit = "its disk hangs";
  pass(10s);
  const LogIndex before = state().applied();
  osds[0]->bytesUsed = 96 * kGiB;
  pass(10s);
  CHECK(state().applied() == before);
  osds[1]->stopBeating();
  restartMds(sim::Crash::kProcess);
  pass(5s);
  osds[1]->keepBeating(300ms);
  pass(35s);
  CHECK(events("osd-nearly-full").size() == 1);
  CHECK(events("pool-nearly-full").size() == 1);
  REQUIRE(events("osd-unfit").size() == 1);
  CHECK(events("osd-unfit")[0].text.contains("its disk hangs"));
}

TEST_CASE_FIXTURE(HistoryRig, "history: tiering rules without a daemon are an alert") {
  const auto tier = [this](auto fill) {
    const Got got = admin.call(
        [&](schema::MdsRequest::Builder r) { fill(r.initTier().initAs<schema::TierRequest>()); });
    REQUIRE(got.code() == Errc::kOk);
  };
  const auto stoppedAfter = [this](Duration time) {
    pass(time);
    return alerts().contains({"tiering-stopped", ""});
  };
  CHECK_FALSE(stoppedAfter(70s));
  tier([&](auto r) {
    r.initSet().setIno(kRootInode.value);
    tiering::Rule rule;
    rule.stages.push_back({state().inode(kRootInode)->pool});
    rule.write(r.getSet().initRule());
  });
  CHECK(stoppedAfter(1s));
  tier([](auto r) { r.setPause(true); });
  CHECK_FALSE(stoppedAfter(1s));
  tier([](auto r) { r.initState().initReport().setId(1); });
  tier([](auto r) { r.setPause(false); });
  CHECK_FALSE(stoppedAfter(50s));
  CHECK(stoppedAfter(20s));  // the daemon hangs, and keeps its connection
  restartMds(sim::Crash::kProcess);
  pass(70s);
  CHECK(events("tiering-stopped").size() == 3);  // the restart has not ended it
}

TEST_CASE_FIXTURE(HistoryRig, "history: a maintenance excuses only its own OSDs") {
  const Got begun = admin.call([](auto r) {
    auto maintenance = r.initMutate().initOsdMaintenance();
    maintenance.initOsds(1).set(0, 3);
    maintenance.setForSec(600);
  });
  REQUIRE(begun.code() == Errc::kOk);
  osds[2]->stopBeating();
  pass(5s);
  CHECK(events("osd-maintenance").size() == 1);
  CHECK(alerts().at({"osd-down", "osd.3"}));
  CHECK(alerts().at({"pool-degraded", "default"}));
  osds[1]->stopBeating();
  pass(5s);
  CHECK_FALSE(alerts().at({"osd-down", "osd.2"}));
  CHECK_FALSE(alerts().at({"pool-degraded", "default"}));
}

TEST_CASE_FIXTURE(HistoryRig, "history: a silent client is recorded, and no peer can add events") {
  Client client(world);
  REQUIRE(client.openSession().code() == Errc::kOk);
  CHECK(client.mutate([](auto m) { m.initHistoryAdd(); }).code() != Errc::kOk);
  CHECK(admin.call([](auto r) { r.initMutate().initHistoryAdd(); }).code() != Errc::kOk);
  pass(options.server.sessionTimeout + 10s);
  CHECK(events("client-expire").size() == 1);
}

TEST_CASE_FIXTURE(HistoryRig, "history: a hung log disk raises an alert") {
  auto& disk = world.machine("mds").disk.options;
  const auto healthy = disk;
  disk.syncLatency = 50s;
  osds[2]->stopBeating();  // causes a command
  pass(25s);
  CHECK_FALSE(alerts().contains({"metadata-stalled", ""}));
  pass(15s);
  CHECK(alerts().contains({"metadata-stalled", ""}));
  disk = healthy;
  pass(60s);
  CHECK(events("metadata-stalled").size() == 2);
}

TEST_CASE_FIXTURE(HistoryRig, "history: a restart does not end a held rebuild") {
  for (auto& osd : osds) osd->stopBeating();
  pass(75s);
  REQUIRE(events("rebuild-held").size() == 1);
  restartMds(sim::Crash::kProcess);
  pass(75s);
  CHECK(events("rebuild-held").size() == 1);
  restartMds(sim::Crash::kProcess);
  osds[0]->keepBeating(300ms);
  pass(40s);
  CHECK(events("rebuild-held").size() == 2);
}

TEST_CASE_FIXTURE(HistoryRig, "history: only a dump ends the alert about damaged metadata") {
  options.server.backup = {.directory = "backup", .interval = 0s};
  Client client(world);
  client.openSession();
  for (int i = 0; i < 300; ++i) client.makeDirectory(kRootInode, "directory " + std::to_string(i));
  restartMds(sim::Crash::kProcess);  // moves the database's log into a table
  const auto flipBits = [this] {
    sim::SimVolume& volume = world.machine("mds").kv;
    for (const std::string& path : volume.list())
      if (auto& bytes = volume.find(path)->bytes; path.ends_with(".ldb") && bytes.size() >= 4096)
        bytes[bytes.size() / 3] ^= 1;
  };
  const auto dump = [this] { return admin.call([](auto r) { r.initDump(); }).code(); };
  flipBits();
  REQUIRE(dump() == Errc::kCorrupt);
  flipBits();
  pass(7s);
  restartMds(sim::Crash::kProcess);
  pass(40s);
  CHECK(events("metadata-damaged").size() == 1);
  REQUIRE(dump() == Errc::kOk);
  pass(7s);
  CHECK(events("metadata-damaged").size() == 2);
}
