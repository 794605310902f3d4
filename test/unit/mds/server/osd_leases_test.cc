// Leases of OSDs: which map each may still use, when one is lost, and the reported recovery state.
#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;
using sim::Crash;

namespace {

void store(Rig& rig) {
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  REQUIRE(c.create(kRootInode, "f").code() == Errc::kOk);
}

}  // namespace

TEST_CASE("an epoch is adopted when everybody that may serve has told that it has it") {
  Rig rig;
  rig.startOsds(3);
  rig.world.run(2s);
  auto epoch = [&] { return rig.state().map().epoch; };
  CHECK(rig.osds[0]->adopted == epoch());
  // One OSD does not adopt the next map, so it may act on the old one.
  rig.osds[1]->takesMaps = false;
  const MapEpoch old = epoch();
  store(rig);
  rig.osds[2]->stopBeating();
  REQUIRE(rig.until([&] { return epoch() > old; }, 5s));
  rig.world.run(2s);
  CHECK(rig.osds[0]->adopted == old);
  rig.osds[1]->takesMaps = true;
  rig.world.run(2s);
  CHECK(rig.osds[0]->adopted == epoch());  // the one that is down holds no lease
  // A restarted daemon: the old incarnation is gone, and the new one has no lease before the reply.
  rig.osds[1]->stopBeating();
  rig.osds[1]->incarnation = 2;
  rig.osds[1]->mapEpoch = {};
  REQUIRE(rig.osds[1]->enroll().code() == Errc::kOk);
  rig.world.run(1s);
  CHECK(rig.osds[0]->adopted == epoch());
  CHECK(rig.osds[1]->beat().code() == Errc::kOk);
  CHECK(rig.osds[1]->adopted == epoch());
  // An incarnation that registers again may still hold a lease on its old map.
  rig.osds[1]->takesMaps = false;
  const MapEpoch had = epoch();
  rig.osds[2]->keepBeating(400ms);
  REQUIRE(rig.until([&] { return epoch() > had; }, 5s));
  REQUIRE(rig.osds[1]->enroll().code() == Errc::kOk);
  rig.world.run(800ms);
  CHECK(rig.osds[0]->adopted == had);
}

TEST_CASE("after a start nothing counts as adopted before all that were up have been heard") {
  Rig rig;
  rig.startOsds(3);
  rig.world.run(1s);
  rig.osds[2]->stopBeating();
  rig.restartMds(Crash::kProcess);
  rig.world.run(1s);
  CHECK(rig.osds[0]->adopted == MapEpoch{});
  SUBCASE("it speaks") {
    rig.osds[2]->keepBeating(400ms);
  }
  SUBCASE("it is called down") {
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{3})->up; }, 5s));
  }
  rig.world.run(2s);
  CHECK(rig.osds[0]->adopted == rig.state().map().epoch);
}

// Whenever a heartbeat arrives, its reply never grants a lease on a map older than the one that
// marks the sender down.
TEST_CASE(
    "a heartbeat that crosses the command that calls its sender down gets no lease before it") {
  auto silence = [](Rig& rig) {
    rig.startOsds(3);
    store(rig);
    rig.world.run(1s);
    rig.osds[1]->stopBeating();
  };
  // Find when a silent OSD is marked down. The same seed gives the same run until then.
  TimePoint judged{};
  {
    Rig rig;
    silence(rig);
    const MapEpoch before = rig.state().map().epoch;
    while (rig.state().map().epoch == before) rig.world.run(20us);
    judged = rig.env->reactor.now();
  }
  size_t crossed = 0;
  for (Duration ahead = 40us; ahead < 2ms; ahead += 40us) {
    Rig rig;
    silence(rig);
    const MapEpoch before = rig.state().map().epoch;
    rig.world.run(judged - rig.env->reactor.now() - ahead);
    REQUIRE(rig.state().map().epoch == before);
    auto answer = rig.osds[1]->beat();
    REQUIRE(answer.code() == Errc::kOk);
    const MapEpoch answered{answer.reply().getHeartbeat().getEpoch()};
    rig.world.run(500ms);
    // The OSD was marked down and up again, or neither.
    CHECK(rig.state().map().osd(OsdId{2})->up);
    if (rig.state().map().epoch == before) continue;
    CHECK(answered == rig.state().map().epoch);
    ++crossed;
  }
  CHECK(crossed > 0);
}

TEST_CASE("clients have a lease of their own") {
  Rig rig;
  rig.stopMds();
  rig.options.server.clientLease = 7s;
  rig.startMds();
  rig.startOsds(1);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  auto keepalive = c.ask([](auto r) { r.initKeepalive(); });
  CHECK(keepalive.reply().getKeepalive().getLeaseMs() == 7000);
  CHECK(rig.osds[0]->beat().reply().getHeartbeat().getLeaseMs() == 2000);
}

TEST_CASE("clients are told which pools have little room left") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  const auto told = [&] {
    std::vector<uint32_t> out;
    rig.world.run(1s);  // a heartbeat
    auto reply = c.ask([](auto r) { r.initKeepalive(); });
    for (uint32_t pool : reply.reply().getKeepalive().getNearlyFull()) out.push_back(pool);
    return out;
  };
  CHECK(told().empty());
  rig.osds[1]->nearlyFull = true;
  CHECK(told() == std::vector<uint32_t>{1});
  // An OSD that is down takes no data.
  rig.osds[1]->stopBeating();
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }, 10s));
  CHECK(told().empty());
}

TEST_CASE("an OSD that is down for too long is out until it is back") {
  Rig rig;
  rig.stopMds();
  rig.options.server.osdOutAfter = 20s;
  rig.startMds();
  rig.startOsds(4);
  store(rig);
  auto osd = [&](uint32_t id) { return rig.state().map().osd(OsdId{id}); };
  rig.osds[3]->stopBeating();
  rig.world.run(20s);
  CHECK_FALSE(osd(4)->up);
  CHECK(osd(4)->in);
  REQUIRE(rig.until([&] { return !osd(4)->in; }, 5s));
  CHECK(osd(4)->autoOut);
  // The OSD is marked out even though no other could take its data.
  rig.osds[2]->stopBeating();
  REQUIRE(rig.until([&] { return !osd(3)->in; }, 40s));
  CHECK_FALSE(osd(3)->up);
  rig.osds[3]->keepBeating(400ms);
  rig.world.run(2s);
  CHECK(osd(4)->in);
  CHECK_FALSE(osd(3)->in);
  // An MDS restart marks no OSD as lost: the earlier downtime is unknown.
  rig.osds[2]->keepBeating(400ms);
  rig.world.run(2s);
  CHECK(osd(3)->in);
}

TEST_CASE("an OSD in maintenance is lost only after the maintenance and the usual wait") {
  Rig rig;
  rig.stopMds();
  rig.options.server.osdOutAfter = 5s;
  rig.startMds();
  rig.startOsds(4);
  store(rig);
  auto osd = [&] { return rig.state().map().osd(OsdId{4}); };
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  REQUIRE(admin
              .call([](auto b) {
                auto begin = b.initMutate().initOsdMaintenance();
                begin.setOsds({4});
                begin.setForSec(20);
              })
              .code() == Errc::kOk);
  rig.osds[3]->stopBeating();
  rig.world.run(19s);
  CHECK((!osd()->up && osd()->in && osd()->inMaintenance()));
  rig.world.run(5s);
  CHECK((osd()->in && !osd()->inMaintenance()));
  CHECK(rig.until([&] { return !osd()->in; }, 2s));
}

TEST_CASE("where many OSDs are down at once none is put out, and status says so") {
  Rig rig;
  rig.stopMds();
  rig.options.server.osdOutAfter = 20s;
  rig.startMds();
  constexpr size_t kOsds = 12;
  rig.startOsds(kOsds);
  store(rig);
  Client c(rig.world);
  auto out = [&] {
    return std::ranges::count_if(rig.state().map().osds,
                                 [](const auto& o) { return !o.second.in; });
  };
  auto told = [&] {
    const auto answer = c.ask([](auto b) { b.setStatus(); });
    for (auto p : answer.reply().getStatus().getProblems())
      if (std::string(p).contains("cairn osd out")) return true;
    return false;
  };
  // A quarter of the OSDs fail, one after another.
  for (size_t i = 0; i < 3; ++i) {
    rig.osds[i]->stopBeating();
    rig.world.run(25s);
    CHECK(out() == i + 1);
  }
  CHECK_FALSE(told());
  for (size_t i = 3; i < kOsds; ++i) rig.osds[i]->stopBeating();
  rig.world.run(10s);
  CHECK_FALSE(told());
  rig.world.run(30s);
  CHECK(out() == 3);
  CHECK(told());
  // OSDs that do not return with the others are marked lost as usual.
  for (size_t i = 1; i < kOsds - 1; ++i) rig.osds[i]->keepBeating(400ms);
  rig.world.run(5s);
  CHECK(out() == 2);
  CHECK_FALSE(told());
}

TEST_CASE("status says what recovery has left, and how fast it is") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  auto recovery = [&] {
    const auto answer = c.ask([](auto b) { b.setStatus(); });
    auto r = answer.reply().getStatus().getRecovery();
    return std::array{r.getChunksLeft(), r.getBytesLeft(), r.getBytesPerSec()};
  };
  rig.world.run(1s);
  CHECK(recovery() == std::array<uint64_t, 3>{0, 0, 0});
  rig.osds[0]->chunksLeft = 7;
  rig.osds[0]->bytesLeft = 700;
  rig.osds[1]->chunksLeft = 3;
  rig.osds[1]->bytesLeft = 300;
  rig.osds[1]->bytesDone = 5'000'000;
  rig.world.run(1s);
  rig.osds[1]->bytesDone += 5'000'000;
  rig.world.run(2s);
  CHECK(recovery() == std::array<uint64_t, 3>{10, 1000, 2'000'000});
  // One that is down recovers nothing.
  rig.osds[0]->stopBeating();
  rig.world.run(10s);
  CHECK(recovery() == std::array<uint64_t, 3>{3, 300, 0});
}

TEST_CASE("the progress of a store outlives the MDS") {
  Rig rig;
  rig.startOsds(3);
  store(rig);
  FakeOsd& osd = *rig.osds[1];
  osd.progress = 50;
  REQUIRE(osd.beat().code() == Errc::kOk);
  SUBCASE("at once, if it stops cleanly") {
    rig.stopMds();
    rig.startMds();
  }
  SUBCASE("after a second, if it crashes") {
    rig.world.run(1100ms);
    const LogIndex recorded = rig.state().applied();
    rig.world.run(5s);
    CHECK(rig.state().applied() == recorded);  // idle stores cost no commands
    rig.restartMds(Crash::kProcess);
  }
  CHECK(rig.state().progressOf(osd.id) == 50);
}

TEST_CASE("a store is judged by the last heartbeat before its registration") {
  Rig rig;
  rig.startOsds(3);
  store(rig);
  FakeOsd& osd = *rig.osds[1];
  osd.stopBeating();
  osd.progress = 50;
  REQUIRE(osd.beat().code() == Errc::kOk);
  REQUIRE(std::ranges::count(rig.group().osds, osd.id) == 1);
  ++osd.incarnation;
  osd.progress = 49;
  REQUIRE(osd.enroll().code() == Errc::kOk);
  CHECK(std::ranges::count(rig.group().osds, osd.id) == 0);
}
