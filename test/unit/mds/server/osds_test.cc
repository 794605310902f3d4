// OSDs: registration, heartbeats, leases, the map, and garbage.
#include "test/unit/mds/server/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::test;
using sim::Crash;

namespace {

std::vector<std::string> problemsOf(const Got& got) {
  std::vector<std::string> out;
  for (auto p : got.reply().getStatus().getProblems()) out.emplace_back(p.cStr());
  return out;
}

}  // namespace

TEST_CASE("an OSD keeps its id, and every change of it makes an epoch that is pushed") {
  Rig rig;
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  rig.startOsds(3);
  CHECK(rig.osds[0]->id == OsdId{1});
  CHECK(rig.osds[2]->id == OsdId{3});
  const MapEpoch epoch = rig.state().map().epoch;
  REQUIRE(
      rig.until([&] { return !c.pushedEpochs.empty() && c.pushedEpochs.back() == epoch.value; }));
  // Placed: three copies on three OSDs.
  for (const auto& pg : rig.state().map().poolByName("default")->pgs) CHECK(pg.osds.size() == 3);
  rig.osds[1]->incarnation = 2;
  CHECK(rig.osds[1]->enroll().code() == Errc::kOk);
  CHECK(rig.osds[1]->id == OsdId{2});
  CHECK(rig.state().map().epoch > epoch);
  CHECK(rig.until([&] { return c.pushedEpochs.back() == rig.state().map().epoch.value; }));
}

TEST_CASE("the store of an OSD that was removed does not come back as a new OSD") {
  Rig rig;
  rig.startOsds(4);
  rig.osds[3]->stopBeating();
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{4})->up; }));
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  auto remove = [](auto r) {
    auto osd = r.initMutate().initOsdRemove();
    osd.setId(4);
    osd.setForce(true);
  };
  REQUIRE(admin.call(remove).code() == Errc::kOk);
  const MapEpoch epoch = rig.state().map().epoch;
  auto enroll = [](auto r) {
    auto reg = r.initMutate().initOsdRegister();
    reg.initUuid().setHi(4);
    reg.setAddr("osd4:7800");
  };
  Peer old(rig.world, "old", {schema::Hello::Role::OSD, {}, 4});
  CHECK(old.call(enroll).code() == Errc::kWrongCluster);
  CHECK(rig.state().map().epoch == epoch);
  CHECK(rig.state().map().osds.size() == 3);
  Peer made(rig.world, "made", {schema::Hello::Role::OSD, {}, 0});
  CHECK(made.call(enroll).reply().getId() == 5);
}

TEST_CASE("a store registers at another address only when its OSD holds no lease") {
  Rig rig;
  rig.startOsds(3);
  FakeOsd& original = rig.osd(OsdId{2});
  FakeOsd copy(rig.world, original.number, "clone");
  copy.incarnation = 7;
  auto isRefused = [](FakeOsd& osd, const std::string& holder) {
    const Got got = osd.enroll();
    return got.code() == Errc::kInvalid && got.result.error().message.contains(holder);
  };
  CHECK(isRefused(copy, "osd2:7800"));
  rig.restartMds(Crash::kProcess);
  CHECK(isRefused(copy, "osd2:7800"));
  // A restart at the same address does not wait.
  original.incarnation = 2;
  CHECK(original.enroll().code() == Errc::kOk);

  original.stopBeating();
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }));
  CHECK(copy.enroll().code() == Errc::kOk);
  CHECK(rig.state().map().osd(OsdId{2})->addr == "clone:7800");
  CHECK(original.beat().code() == Errc::kNotFound);
  CHECK(isRefused(original, "clone:7800"));
}

TEST_CASE("of two copies of a store that start at once, only one is registered") {
  Rig rig;
  rig.startOsds(3);
  rig.osd(OsdId{2}).stopBeating();
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }));
  Peer a(rig.world, "a", {schema::Hello::Role::OSD, {}, 0});
  Peer b(rig.world, "b", {schema::Hello::Role::OSD, {}, 0});
  rig.node->machine().disk.options.syncLatency = 50ms;
  auto enroll = [](Peer& peer, uint64_t incarnation) {
    auto slot = std::make_shared<std::optional<Got>>();
    peer.start(
        [&](auto r) {
          auto reg = r.initMutate().initOsdRegister();
          reg.initUuid().setHi(2);
          reg.setAddr(peer.node.host() + ":7800");
          reg.setIncarnation(incarnation);
        },
        slot);
    return slot;
  };
  const auto first = enroll(a, 7), second = enroll(b, 8);
  REQUIRE(rig.until([&] { return first->has_value() && second->has_value(); }));
  CHECK((*first)->result.has_value() != (*second)->result.has_value());
}

TEST_CASE("the last good copy is not removed while the OSD with the damaged copy is down") {
  Rig rig;
  rig.startOsds(3);
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  auto remove = [&](uint32_t id, bool force) {
    const Got got = admin.call([&](auto r) {
      auto osd = r.initMutate().initOsdRemove();
      osd.setId(id);
      osd.setForce(force);
    });
    return got.result ? "removed" : got.result.error().message;
  };
  auto isKept = [&](uint32_t id, bool force) {
    return remove(id, force).contains("last good copy");
  };
  auto stop = [&](uint32_t id, bool damaged) {
    rig.osd(OsdId{id}).stopBeating();
    auto lastBeat = [&](auto r) {
      auto beat = r.initHeartbeat();
      beat.setOsd(id);
      beat.setIncarnation(1);
      if (damaged) beat.initScrub().initDamaged(1)[0].setPool(1);
    };
    REQUIRE(rig.osd(OsdId{id}).call(lastBeat).code() == Errc::kOk);
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{id})->up; }));
  };
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  REQUIRE(c.allocate(inoOf(c.create(kRootInode, "f")), 1).code() == Errc::kOk);
  stop(3, false);
  stop(1, true);
  SUBCASE("its last report counts, but not against its own removal") {
    stop(2, false);
    CHECK(isKept(3, false));
    CHECK(isKept(3, true));
    CHECK(remove(1, true) == "removed");
  }
  SUBCASE("the old data of a former member counts") {
    rig.osd(OsdId{2}).stopBeating();
    auto beat = [](auto r) {
      auto h = r.initHeartbeat();
      h.setOsd(2);
      h.setIncarnation(1);
      h.initScrub().initKept(1)[0].setPool(1);
    };
    REQUIRE(rig.osd(OsdId{2}).call(beat).code() == Errc::kOk);
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }));
    CHECK(remove(2, true).contains("keeps old data"));
  }
  SUBCASE("a restarted server has no report, and needs force") {
    stop(2, false);
    rig.restartMds(Crash::kProcess);
    rig.world.run(1s);
    CHECK(isKept(3, false));
    CHECK(remove(3, true) == "removed");
  }
}

TEST_CASE("an OSD whose old data is unknown is not removed while a group is damaged") {
  Rig rig;
  rig.startOsds(4);
  auto administer = [&](const auto& fill) {
    return Peer(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0}).call(fill);
  };
  auto putOut = [](auto r) {
    auto set = r.initMutate().initOsdSet();
    set.setId(4);
    set.setSetIn(true);
  };
  REQUIRE(administer(putOut).code() == Errc::kOk);  // so the map does not show its old data
  auto beat = [&](uint32_t id, uint64_t epoch, bool hasData) {
    auto fill = [&](auto r) {
      auto h = r.initHeartbeat();
      h.setOsd(id);
      h.setIncarnation(1);
      h.setMapEpoch(epoch);
      if (hasData && id == 1) h.initScrub().initDamaged(1)[0].setPool(1);
      if (hasData && id == 4) h.initScrub().initKept(1)[0].setPool(1);
    };
    REQUIRE(rig.osd(OsdId{id}).call(fill).code() == Errc::kOk);
  };
  auto awaitDown = [&] {
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{4})->up; }));
  };
  auto remove = [&](bool damaged, bool force) {
    rig.osd(OsdId{1}).stopBeating();
    beat(1, rig.state().map().epoch.value, damaged);
    const Got got = administer([&](auto r) {
      auto osd = r.initMutate().initOsdRemove();
      osd.setId(4);
      osd.setForce(force);
    });
    return got.result ? "removed" : got.result.error().message;
  };
  rig.osd(OsdId{4}).stopBeating();
  beat(4, rig.state().map().epoch.value, true);
  SUBCASE("a heartbeat from before the first map does not replace the report") {
    beat(4, 0, false);
    awaitDown();
    CHECK(remove(true, false).contains("keeps old data"));
  }
  SUBCASE("a restarted server has no report") {
    awaitDown();
    rig.restartMds(Crash::kProcess);
    rig.world.run(1s);
    SUBCASE("damage needs force") {
      CHECK(remove(true, false).contains("--force"));
      CHECK(remove(true, true) == "removed");
    }
    SUBCASE("without damage no report is needed") {
      CHECK(remove(false, false) == "removed");
    }
  }
}

TEST_CASE("fewer copies are not left on an OSD that died a moment ago") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  REQUIRE(c.allocate(inoOf(c.create(kRootInode, "f")), 1).code() == Errc::kOk);
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  rig.osd(OsdId{1}).stopBeating();
  auto oneCopy = [](auto r) {
    auto set = r.initMutate().initPoolSet();
    set.setName("default");
    set.setSetReplicas(true);
    set.setReplicas(1);
  };
  REQUIRE(admin.call(oneCopy).code() == Errc::kOk);
  for (const auto& pg : rig.state().map().poolByName("default")->pgs)
    CHECK(std::ranges::count(pg.osds, OsdId{1}) == 0);
}

TEST_CASE("a dead OSD's last scrub figures count only while it is a primary") {
  Rig rig;
  rig.startOsds(3);
  Peer admin(rig.world, "admin", {schema::Hello::Role::ADMIN, {}, 0});
  auto stop = [&](uint32_t id) {
    rig.osd(OsdId{id}).stopBeating();
    auto lastBeat = [&](auto r) {
      auto beat = r.initHeartbeat();
      beat.setOsd(id);
      beat.setIncarnation(1);
      auto scrub = beat.initScrub();
      scrub.setGroupsLeft(id);
      scrub.setUnrepairable(id);
      scrub.setOldestNs(id);
      scrub.setErrorsFound(1);
    };
    REQUIRE(rig.osd(OsdId{id}).call(lastBeat).code() == Errc::kOk);
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{id})->up; }));
  };
  auto expect = [&](uint32_t figure, uint64_t found) {
    const Got got = admin.call([](auto r) { r.setStatus(); });
    const auto scrub = got.reply().getStatus().getScrub();
    CHECK(scrub.getGroupsLeft() == figure);
    CHECK(scrub.getUnrepairable() == figure);
    CHECK(scrub.getOldestNs() == figure);
    CHECK(scrub.getErrorsFound() == found);
  };
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  REQUIRE(c.allocate(inoOf(c.create(kRootInode, "f")), 1).code() == Errc::kOk);
  stop(1);
  expect(0, 1);
  stop(2);
  stop(3);  // the last member stays in its groups
  expect(3, 3);
}

TEST_CASE("a heartbeat is answered with a lease, and with the map if the sender's is older") {
  Rig rig;
  rig.startOsds(3);
  rig.osds[0]->mapEpoch = {};
  auto beat = rig.osds[0]->beat();
  auto news = beat.reply().getHeartbeat();
  CHECK(news.getLeaseMs() == 2000);
  CHECK(news.getEpoch() == rig.state().map().epoch.value);
  REQUIRE(news.hasMap());
  CHECK(ClusterMap::read(news.getMap()).osds.size() == 3);
  auto again = rig.osds[0]->call([&](auto r) {
    auto h = r.initHeartbeat();
    h.setOsd(1);
    h.setIncarnation(1);
    h.setMapEpoch(rig.state().map().epoch.value);
  });
  CHECK_FALSE(again.reply().getHeartbeat().hasMap());
  // A restarted or unknown daemon has to register.
  rig.osds[0]->incarnation = 9;
  CHECK(rig.osds[0]->beat().code() == Errc::kNotFound);
  rig.osds[0]->incarnation = 1;
  rig.osds[0]->id = OsdId{77};
  CHECK(rig.osds[0]->beat().code() == Errc::kNotFound);
}

TEST_CASE("a silent OSD is called down after its lease, never before, and up when it is back") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  rig.world.run(3s);
  CHECK(rig.state().map().osd(OsdId{2})->up);
  auto fine = c.ask([](auto r) { r.setStatus(); });
  CHECK(std::string(fine.reply().getStatus().getHealth().cStr()) == "ok");
  CHECK(problemsOf(fine).empty());

  rig.osds[1]->stopBeating();
  rig.world.run(2s);
  CHECK(rig.state().map().osd(OsdId{2})->up);
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }, 3s));
  CHECK(rig.state().map().osd(OsdId{2})->in);
  auto bad = c.ask([](auto r) { r.setStatus(); });
  CHECK(std::string(bad.reply().getStatus().getHealth().cStr()) == "degraded");
  REQUIRE_FALSE(problemsOf(bad).empty());
  CHECK(problemsOf(bad)[0].find("osd.2 at osd2:7800") != std::string::npos);

  rig.osds[1]->keepBeating(400ms);
  CHECK(rig.until([&] { return rig.state().map().osd(OsdId{2})->up; }, 2s));
}

TEST_CASE("no OSD is called down because the server was away") {
  Rig rig;
  rig.startOsds(3);
  MapEpoch before = rig.state().map().epoch;
  SUBCASE("stopped") {
    rig.world.pause(*rig.node);
    rig.world.run(20s);
    rig.world.resume(*rig.node);
  }
  SUBCASE("down") {
    rig.crashMds(Crash::kProcess);
    rig.world.run(20s);
    rig.startMds();
    before = rig.state().map().epoch;
  }
  rig.world.run(10s);
  CHECK(rig.state().map().epoch == before);
}

TEST_CASE("a dead OSD is called down by a server that is always late, too") {
  Rig rig;
  rig.startOsds(3);
  rig.osds[1]->stopBeating();
  auto up = [&](uint32_t id) { return rig.state().map().osd(OsdId{id})->up; };
  for (int i = 0; i < 100 && up(2); ++i) {
    rig.world.pause(*rig.node);
    rig.world.run(300ms);
    rig.world.resume(*rig.node);
    rig.world.run(50ms);
  }
  CHECK_FALSE(up(2));
  CHECK(up(1));
  CHECK(up(3));
}

TEST_CASE("capacity follows the heartbeats, over the copies") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  auto space = [&] {
    auto got = c.ask([](auto r) { r.setStatfs(); });
    return std::pair(got.reply().getStatfs().getBytesTotal(),
                     got.reply().getStatfs().getBytesFree());
  };
  CHECK(space() == std::pair(100 * kGiB, 99 * kGiB));
  for (auto& osd : rig.osds) osd->bytesUsed = 40 * kGiB;
  rig.world.run(1s);
  CHECK(space() == std::pair(100 * kGiB, 60 * kGiB));
}

TEST_CASE("deleted chunks are removed by the primary of their group, and then forgotten") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  for (int i = 0; i < 50; ++i) {
    const std::string name = "f" + std::to_string(i);
    const InodeId ino = inoOf(c.create(kRootInode, name));
    REQUIRE(c.allocate(ino, 20).code() == Errc::kOk);
    REQUIRE(c.release(ino).code() == Errc::kOk);
    REQUIRE(c.unlink(kRootInode, name).code() == Errc::kOk);
  }
  CHECK(rig.state().counts().garbage > 0);
  REQUIRE(rig.until([&] { return rig.state().counts().garbage == 0; }, 2s));
  CHECK(rig.state().counts().chunks == 0);
  std::set<uint64_t> removed;
  size_t asked = 0;
  for (auto& osd : rig.osds) {
    removed.insert(osd->removed.begin(), osd->removed.end());
    asked += osd->removed.size();
    CHECK(osd->requests < 200);  // batched by group
  }
  CHECK(removed.size() == 1000);
  CHECK(asked == 1000);
  CHECK(rig.state().verify().empty());
}

TEST_CASE("deleted chunks stay until a following copy of the metadata has the deletion") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  Peer copy(rig.world, "copy", {schema::Hello::Role::ADMIN, {}, 0});
  const auto garbageAfterRound = [&] {
    copy.call([](auto r) { r.initDump().setList(true); });
    rig.world.run(3s);
    return rig.state().counts().garbage;
  };
  const auto discardChunk = [&] {
    REQUIRE(c.release(inoOf(c.create(kRootInode, "f"))).code() == Errc::kOk);
    REQUIRE(c.unlink(kRootInode, "f").code() == Errc::kOk);
    rig.world.run(3s);
  };
  garbageAfterRound();
  garbageAfterRound();
  discardChunk();
  CHECK(garbageAfterRound() == 1);  // only this round fetches the deletion
  CHECK(garbageAfterRound() == 0);
  discardChunk();
  CHECK(rig.state().counts().garbage == 1);
  rig.world.run(20s);  // the copy has stopped
  CHECK(rig.state().counts().garbage == 0);
}

TEST_CASE("chunks of a file too large for one command are purged in steps") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  const InodeId ino = inoOf(c.create(kRootInode, "big"));
  for (uint32_t first = 0; first < 6000; first += 1000)
    REQUIRE(c.allocate(ino, 1000, first).code() == Errc::kOk);
  REQUIRE(c.release(ino).code() == Errc::kOk);
  REQUIRE(c.unlink(kRootInode, "big").code() == Errc::kOk);
  CHECK(rig.until([&] { return rig.state().counts().chunks == 0; }, 3s));
  CHECK(rig.until([&] { return rig.state().counts().garbage == 0; }, 5s));
  CHECK(rig.osds[0]->removed.size() + rig.osds[1]->removed.size() + rig.osds[2]->removed.size() ==
        6000);
  CHECK(rig.state().verify().empty());
}

TEST_CASE("garbage of a group that takes no mutations waits") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  const InodeId ino = inoOf(c.create(kRootInode, "f"));
  bool refused = false;
  SUBCASE("its primary refuses") {
    refused = true;
    for (auto& osd : rig.osds) osd->refuse = true;
  }
  SUBCASE("it has too few members") {
    rig.osds[1]->stopBeating();
    rig.osds[2]->stopBeating();
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }));
    REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{3})->up; }));
  }
  REQUIRE(c.release(ino).code() == Errc::kOk);
  REQUIRE(c.unlink(kRootInode, "f").code() == Errc::kOk);
  rig.world.run(3s);
  CHECK(rig.state().counts().garbage == 1);
  // Also over a restart.
  rig.restartMds(Crash::kPower);
  rig.world.run(3s);
  CHECK(rig.state().counts().garbage == 1);
  for (auto& osd : rig.osds) {
    CHECK(osd->removed.empty());
    osd->refuse = false;
  }
  if (!refused) {
    rig.osds[2]->keepBeating(400ms);
    REQUIRE(rig.until([&] { return rig.state().map().osd(OsdId{3})->up; }));
    rig.world.run(1s);
    CHECK(rig.state().counts().garbage == 1);
    // The restart has cut the connections over which the OSDs had registered.
    for (uint32_t id : {1, 3}) REQUIRE(rig.osd(OsdId{id}).enroll().code() == Errc::kOk);
    rig.syncAll();
  }
  CHECK(rig.until([&] { return rig.state().counts().garbage == 0; }, 5s));
}

TEST_CASE("an OSD that moved is found at its new address") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  auto removeOne = [&](const std::string& name) {
    const InodeId ino = inoOf(c.create(kRootInode, name));
    REQUIRE(c.release(ino).code() == Errc::kOk);
    REQUIRE(c.unlink(kRootInode, name).code() == Errc::kOk);
    CHECK(rig.until([&] { return rig.state().counts().garbage == 0; }, 5s));
  };
  removeOne("a");
  rig.osds[0].reset();
  rig.osds[0] = std::make_unique<FakeOsd>(rig.world, 1, "elsewhere");
  rig.osds[0]->incarnation = 2;
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{1})->up; }));
  REQUIRE(rig.osds[0]->enroll().code() == Errc::kOk);
  rig.osds[0]->keepBeating(400ms);
  rig.syncAll();
  CHECK(rig.osds[0]->id == OsdId{1});
  for (int i = 0; i < 30; ++i) removeOne("b" + std::to_string(i));
  CHECK_FALSE(rig.osds[0]->removed.empty());  // a third of the groups have it as primary
}

TEST_CASE("two OSDs do not serve under one address") {
  Rig rig;
  rig.startOsds(3);
  auto enroll = [](auto r) {
    auto reg = r.initMutate().initOsdRegister();
    reg.initUuid().setHi(4);
    reg.setAddr("osd2:7800");
  };
  Peer second(rig.world, "second", {schema::Hello::Role::OSD, {}, 0});
  auto refused = second.call(enroll);
  CHECK(refused.code() == Errc::kBusy);
  CHECK(refused.result.error().message.find("osd.2") != std::string::npos);
  CHECK(rig.state().map().osds.size() == 3);
  // Once that OSD is down its address is free, and status shows the OSD that took it.
  rig.osds[1]->stopBeating();
  REQUIRE(rig.until([&] { return !rig.state().map().osd(OsdId{2})->up; }));
  CHECK(second.call(enroll).reply().getId() == 4);
  Client c(rig.world);
  auto status = c.ask([](auto r) { r.setStatus(); });
  REQUIRE_FALSE(problemsOf(status).empty());
  CHECK(problemsOf(status)[0].find("osd.4 has a new store in its place") != std::string::npos);
  CHECK(problemsOf(status)[0].find("cairn osd rm 2") != std::string::npos);
}

TEST_CASE("an OSD learns whether it is reached under an address") {
  Rig rig;
  rig.startOsds(2);
  rig.osds[1]->incarnation = 2;
  auto reached = [&](const std::string& addr) {
    auto got = rig.osds[0]->call(
        [&](auto r) {
          r.initReach().setAddr(addr);
          r.getReach().setIncarnation(rig.osds[0]->incarnation);
        },
        10s);
    return std::string(got.reply().getUnreached().cStr());
  };
  CHECK(reached("osd1:7800").empty());
  CHECK_FALSE(reached("osd1:7999").empty());
  CHECK(reached("mds:7700") == "another daemon answers there");
  CHECK(reached("osd2:7800") == "osd.2 answers there");
}

TEST_CASE("status names an OSD that a client does not reach") {
  Rig rig;
  rig.startOsds(3);
  Client c(rig.world);
  REQUIRE(c.openSession().code() == Errc::kOk);
  auto say = [&](bool unreached) {
    return c.ask([&](auto r) {
      auto list = r.initKeepalive().initUnreached(unreached ? 1 : 0);
      if (!unreached) return;
      list[0].setOsd(3);
      list[0].setReason("connection refused");
    });
  };
  REQUIRE(say(true).code() == Errc::kOk);
  auto status = c.ask([](auto r) { r.setStatus(); });
  CHECK(std::string(status.reply().getStatus().getHealth().cStr()) == "degraded");
  REQUIRE(problemsOf(status).size() == 1);
  CHECK(problemsOf(status)[0].find("osd.3 at osd3:7800 is up, but not reached by") !=
        std::string::npos);
  REQUIRE(say(false).code() == Errc::kOk);
  CHECK(problemsOf(c.ask([](auto r) { r.setStatus(); })).empty());
}
