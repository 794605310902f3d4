// Taking a snapshot: it includes all earlier writes, and blocks clients no longer than necessary.
#include "common/mirror/ledger_names.h"
#include "mds/state/versions.h"
#include "test/unit/mds/server/lease_world.h"

namespace cairn::mds::test::snapshots_test {

struct World : LeaseWorld {
  World() : admin(rig.world, "admin", {schema::Hello::Role::ADMIN, kCluster, 0}) {}
  static Peer::Fill snapshot(InodeId ofDir, const std::string& name) {
    return [=](auto r) {
      auto s = r.initMutate().initSnapshotCreate();
      s.setDir(ofDir.value);
      s.setName({reinterpret_cast<const kj::byte*>(name.data()), name.size()});
    };
  }
  Client::Slot start(InodeId ofDir, const std::string& name) {
    auto slot = std::make_shared<std::optional<Got>>();
    admin.start(snapshot(ofDir, name), slot, 100s);
    return slot;
  }
  void schedule(uint32_t everySec, const char* keep, InodeId of = {}) {
    const auto set = admin.call([&](auto r) {
      auto s = r.initMutate().initSnapshotSchedule();
      s.setDir(of ? of.value : dir.value);
      s.setEverySec(everySec);
      s.setKeep(keep);
    });
    REQUIRE(set.code() == Errc::kOk);
  }
  // Sets the clock of the MDS to that time after a midnight in its future, and lets it look.
  void setClock(Duration time) {
    auto& reactor = rig.node->reactor();
    reactor.simClock().setWallOffset(0s);
    reactor.simClock().setWallOffset(48h - Duration(reactor.wallNow()) % 24h + time);
    rig.world.run(4s);
  }
  // The text of the alert about snapshots in use, or an empty string.
  std::string useAlert() {
    const auto got = admin.call([](auto r) { r.setAlerts(); });
    for (auto entry : got.reply().getAlerts().getAlerts())
      if (const auto alert = HistoryEvent::read(entry); alert.kind == "snapshot-in-use")
        return alert.text;
    return "";
  }
  uint64_t newest() { return rig.state().snapshots().back().number; }
  Peer admin;
};

constexpr auto kRead = LeaseMode::kRead, kWrite = LeaseMode::kWrite;

TEST_CASE("a snapshot takes the write leases below its directory, and no others") {
  World w;
  const InodeId outside = inoOf(w.b.create(w.other, "outside"));
  REQUIRE(w.b.lease(outside, true).code() == Errc::kOk);
  REQUIRE(w.a.lease(w.file, true).code() == Errc::kOk);
  w.a.answers = false;  // it has something to write back first
  auto taken = w.start(w.dir, "s");
  CHECK_FALSE(w.answered(taken));
  REQUIRE(w.a.recalls.size() == 1);
  CHECK(w.a.recalls[0].toRead);
  // Until the snapshot is taken, replies to the writer do not renew the recalled lease.
  CHECK(w.a.mutate(changes::commit(w.file, 5)).code() == Errc::kOk);
  w.a.answers = true;
  CHECK(w.a.giveBack(w.file, true).code() == Errc::kOk);
  REQUIRE(w.answered(taken));
  REQUIRE((*taken)->reply().getSnapshots().size() == 1);
  CHECK(w.held(w.a, w.file) == kRead);
  CHECK(w.held(w.b, outside) == kWrite);
  auto then = w.rig.state().lookup(inView(kListView, w.dir), "s");
  REQUIRE(then.has_value());
  auto old = w.rig.state().lookup(then->ino, "file");
  REQUIRE(old.has_value());
  CHECK(old->size == 5);
}

TEST_CASE("who is heard and writes nothing back holds up a snapshot, not the others for long") {
  World w;
  REQUIRE(w.a.lease(w.file, true).code() == Errc::kOk);
  auto taken = w.start(w.dir, "s");
  REQUIRE(w.answered(taken));  // nothing is buffered
  CHECK((*taken)->code() == Errc::kOk);
  // A client that is dead is expired after the usual time.
  REQUIRE(w.a.lease(w.file, true).code() == Errc::kOk);
  w.a.die();
  taken = w.start(w.dir, "t");
  REQUIRE(w.answered(taken, 10s));
  CHECK((*taken)->code() == Errc::kOk);
  CHECK((*taken)->reply().getSnapshots()[0].getExpired().size() == 1);
  CHECK(w.rig.state().snapshots().size() == 2);
}

TEST_CASE("a lock can only be prolonged, outlasts a crash, and ends by itself") {
  World w;
  const auto named = [&](auto s) {
    s.setDir(w.dir.value);
    s.setName(kj::StringPtr("s").asBytes());
    return s;
  };
  const auto remove = [&](auto r) { named(r.initMutate().initSnapshotRemove()); };
  REQUIRE(w.admin.call(World::snapshot(w.dir, "s")).code() == Errc::kOk);
  for (uint32_t seconds : {5, 30, 1}) {
    const auto lock = [&](auto r) { named(r.initMutate().initSnapshotLock()).setForSec(seconds); };
    REQUIRE(w.admin.call(lock).code() == Errc::kOk);
  }
  w.rig.world.run(10s);
  w.rig.restartMds(sim::Crash::kProcess);
  w.rig.world.run(10s);
  CHECK(w.admin.call(remove).code() == Errc::kPermission);
  CHECK(w.rig.state().verify().empty());
  w.rig.world.run(11s);
  CHECK(w.admin.call(remove).code() == Errc::kOk);
}

TEST_CASE("a schedule removes a snapshot only after its lock has ended") {
  World w;
  const auto set = w.admin.call([&](auto r) {
    auto s = r.initMutate().initSnapshotSchedule();
    s.setDir(w.dir.value);
    s.setEverySec(10);
    s.setKeep("1y");
    s.setSetLock(true);
    s.setLockSec(35);
  });
  REQUIRE(set.code() == Errc::kOk);
  w.schedule(10, "1y");  // as an older tool sends it
  REQUIRE(w.rig.until([&] { return !w.rig.state().snapshots().empty() && w.newest() == 8; }, 2min));
  w.rig.world.run(2s);
  CHECK(w.rig.state().snapshots().front().number == 5);
  CHECK(w.rig.state().verify().empty());
}

TEST_CASE("a schedule keeps the snapshot of an unfinished rollback") {
  World w;
  const InodeId ledgers = inoOf(w.b.makeDirectory(kRootInode, kLedgers));
  const auto restore = [&](const std::string& number) {
    const auto set =
        w.b.mutate(changes::setxattr(ledgers, kRestoringPrefix + ledgerName(w.dir), number));
    REQUIRE(set.code() == Errc::kOk);
  };
  restore("2");
  w.schedule(10, "1y");
  REQUIRE(w.rig.until([&] { return !w.rig.state().snapshots().empty() && w.newest() == 4; }, 2min));
  w.rig.world.run(2s);
  CHECK(w.rig.state().snapshots().front().number == 2);
  w.setClock(0h);
  CHECK(w.useAlert().contains("in use by an unfinished rollback"));
  restore("0");
  w.rig.world.run(12s);
  CHECK(w.rig.state().snapshots().size() == 1);
}

TEST_CASE("a schedule keeps a snapshot while a file in it is locked") {
  World w;
  w.schedule(10, "1y");
  REQUIRE(w.rig.until([&] { return !w.rig.state().snapshots().empty(); }, 1min));
  const InodeId kept = inView(w.rig.state().snapshots().front().view, w.file);
  const auto lock = [&](schema::LockType type) {
    const auto got = w.a.ask([&](auto r) {
      auto l = r.initLock().initLock();
      l.setIno(kept.value);
      l.setEnd(kLastLockByte);
      l.setType(type);
    });
    REQUIRE(got.code() == Errc::kOk);
  };
  lock(schema::LockType::READ);
  REQUIRE(w.rig.until([&] { return w.newest() == 3; }, 1min));
  w.rig.world.run(2s);
  CHECK(w.rig.state().inode(kept));
  CHECK(w.rig.state().snapshots().size() == 2);
  CHECK(w.useAlert() == "");
  w.setClock(0h);  // over a day later
  CHECK(w.useAlert().contains("in /dir has been due for removal for over a day"));
  CHECK(w.useAlert().contains("by client " + std::to_string(w.a.session) + " on "));
  lock(schema::LockType::NONE);
  w.rig.world.run(12s);
  CHECK(w.useAlert() == "");
  CHECK(w.rig.state().snapshots().size() == 1);
}

TEST_CASE("after a restart, a snapshot may be in use until all sessions have listed their locks") {
  World w;
  REQUIRE(w.admin.call(World::snapshot(w.dir, "s")).code() == Errc::kOk);
  const auto remove = [&](auto r) {
    auto s = r.initMutate().initSnapshotRemove();
    s.setDir(w.dir.value);
    s.setName({reinterpret_cast<const kj::byte*>("s"), 1});
    s.setUnlessInUse(true);
  };
  w.a.die();
  w.rig.restartMds(sim::Crash::kProcess);
  w.rig.world.run(2s);
  CHECK(w.admin.call(remove).code() == Errc::kBusy);
  w.rig.world.run(2min);
  CHECK(w.admin.call(remove).code() == Errc::kOk);
}

TEST_CASE("a snapshot of one file leaves the other files of its directory alone") {
  World w;
  const InodeId beside = inoOf(w.b.create(w.dir, "beside"));
  REQUIRE(w.b.lease(beside, true).code() == Errc::kOk);
  REQUIRE(w.b.mutate(changes::allocate(beside, 1)).code() == Errc::kOk);
  REQUIRE(w.a.lease(w.file, true).code() == Errc::kOk);
  REQUIRE(w.a.mutate(changes::allocate(w.file, 1)).code() == Errc::kOk);
  const auto taken = w.admin.call([&](auto r) {
    World::snapshot(w.dir, "s")(r);
    r.getMutate().getSnapshotCreate().setFile({reinterpret_cast<const kj::byte*>("file"), 4});
  });
  REQUIRE(taken.code() == Errc::kOk);
  CHECK(w.held(w.a, w.file) == kRead);
  CHECK(w.held(w.b, beside) == kWrite);
  CHECK(w.rig.state().holdsFrozen(w.file).value());
  CHECK_FALSE(w.rig.state().holdsFrozen(beside).value());
  REQUIRE(w.a.mutate(changes::chmod(w.file, 0600)).code() == Errc::kOk);
  REQUIRE(w.b.mutate(changes::chmod(beside, 0600)).code() == Errc::kOk);
  CHECK(w.rig.state().versionsKept(1, 100).value() == 1);
}

TEST_CASE("a client from before there were snapshots cannot write what one holds") {
  World w;
  REQUIRE(w.a.openFor(w.file, true).code() == Errc::kOk);
  REQUIRE(w.a.lease(w.file, true).code() == Errc::kOk);
  REQUIRE(w.a.mutate(changes::allocate(w.file, 1)).code() == Errc::kOk);
  auto taken = w.start(w.dir, "s");
  REQUIRE(w.answered(taken));
  CHECK(w.a.lease(w.file, true).code() == Errc::kOk);
  LeaseClient old(w.rig.world, "old");
  old.snapshots = false;
  REQUIRE(old.openSession().code() == Errc::kOk);
  CHECK(old.lease(w.file, true).code() == Errc::kReadOnly);
  CHECK(old.openFor(w.file, true).code() == Errc::kReadOnly);
  CHECK(old.openFor(w.file, false).code() == Errc::kOk);
  const InodeId made = inoOf(old.create(w.dir, "new"));
  CHECK(old.lease(made, true).code() == Errc::kOk);
}

TEST_CASE("a client that ignores the protection of files cannot write them") {
  World w;
  const auto protect = [&](schema::Mutation::Builder m) {
    m.initProtect().setIno(w.file.value);
    m.getProtect().setFlags(Protection::kAppendOnly);
  };
  REQUIRE(w.a.mutate(protect).code() == Errc::kOk);
  CHECK(w.a.lease(w.file, true).code() == Errc::kPermission);
  CHECK(w.a.openFor(w.file, true).code() == Errc::kPermission);
  CHECK(w.a.openFor(w.file, false).code() == Errc::kOk);
}

TEST_CASE("nothing in a snapshot can be changed, and removed ones are purged") {
  World w;
  auto taken = w.start(w.dir, "s");
  REQUIRE(w.answered(taken));
  const InodeId list = inView(kListView, w.dir);
  const InodeId root = inoOf(w.a.lookup(list, "s")), file = inoOf(w.a.lookup(root, "file"));
  CHECK(w.a.create(root, "new").code() == Errc::kReadOnly);
  CHECK(w.a.unlink(root, "file").code() == Errc::kReadOnly);
  CHECK(w.a.mutate(changes::chmod(file, 0600)).code() == Errc::kReadOnly);
  CHECK(w.a.mutate(changes::link(file, w.dir, "again")).code() == Errc::kReadOnly);
  CHECK(w.a.mutate(changes::rename(root, "file", w.dir, "moved")).code() == Errc::kReadOnly);
  CHECK(w.a.openFor(file, true).code() == Errc::kReadOnly);
  CHECK(w.a.makeDirectory(w.dir, ".snap").code() == Errc::kExists);
  CHECK(w.a.unlink(w.dir, "file").code() == Errc::kOk);
  auto gone = w.admin.call([&](auto r) {
    auto s = r.initMutate().initSnapshotRemove();
    s.setDir(w.dir.value);
    s.setName({reinterpret_cast<const kj::byte*>("s"), 1});
  });
  CHECK(gone.code() == Errc::kOk);
  CHECK(w.a.getattr(file).code() == Errc::kStale);
  CHECK(w.rig.until([&] { return w.rig.state().snapshots().empty(); }, 5s));
}

TEST_CASE("a schedule keeps its interval when the clock is set back") {
  World w;
  w.setClock(2h + 10min);
  w.schedule(3600, "24h");
  w.rig.world.run(2s);
  REQUIRE(w.newest() == 1);
  w.setClock(10min);
  CHECK(w.newest() == 2);
  w.setClock(1h + 10min);
  CHECK(w.newest() == 3);
}

TEST_CASE("a schedule keeps its periods after a clock that was a year ahead") {
  World w;
  w.setClock(365 * 24h + 10min);
  w.schedule(3600, "3h");
  w.rig.world.run(2s);
  for (auto hour : {1h, 2h, 3h, 4h}) w.setClock(hour + 10min);
  std::vector<uint64_t> kept;
  for (const Snapshot& s : w.rig.state().snapshots()) kept.push_back(s.number);
  CHECK(kept == std::vector<uint64_t>{3, 4, 5});
}

TEST_CASE("on a full pool a schedule prunes, keeps the last snapshots, and is a problem") {
  World w;
  auto reported = [&] {
    const auto status = w.admin.call([](auto r) { r.setStatus(); });
    for (auto problem : status.reply().getStatus().getProblems())
      if (std::string_view(problem.cStr()).contains("schedule of /dir fails")) return true;
    return false;
  };
  w.setClock(10min);
  w.schedule(3600, "24h");
  w.rig.world.run(2s);
  for (auto hour : {1h, 2h}) w.setClock(hour + 10min);
  REQUIRE(w.rig.state().snapshots().size() == 3);
  for (auto& osd : w.rig.osds) osd->bytesUsed = osd->bytesTotal;
  w.schedule(3600, "2h");
  w.rig.world.run(1s);
  w.setClock(1000h + 10min);
  CHECK(w.rig.state().snapshots().size() == 2);
  CHECK(w.newest() == 3);
  CHECK(reported());
  for (auto& osd : w.rig.osds) osd->bytesUsed = 0;
  CHECK(w.rig.until([&] { return w.newest() == 4; }, 2min));
  w.rig.world.run(1s);
  CHECK_FALSE(reported());
}

TEST_CASE("a schedule that waits for slow write-back is a notice, not a problem") {
  World w;
  const auto stalled = [&] {
    const auto got = w.admin.call([](auto r) { r.setStatus(); });
    CHECK(got.reply().getStatus().getProblems().size() == 0);
    for (auto notice : got.reply().getStatus().getNotices())
      if (std::string_view(notice.cStr()).contains("snapshot schedules")) return true;
    return false;
  };
  uint64_t size = 0;
  const auto writeBackFor = [&](Duration time) {
    for (; time > 0s; time -= 1s) {
      REQUIRE(w.a.mutate(changes::commit(w.file, ++size)).code() == Errc::kOk);
      w.rig.world.run(1s);
    }
  };
  REQUIRE(w.a.lease(w.file, true).code() == Errc::kOk);
  w.a.answers = false;
  w.schedule(3600, "24h");
  writeBackFor(50s);
  CHECK_FALSE(stalled());
  writeBackFor(20s);
  CHECK(stalled());
  const auto alerts = w.admin.call([](auto r) { r.setAlerts(); });
  REQUIRE(alerts.reply().getAlerts().getAlerts().size() == 1);
  CHECK(HistoryEvent::read(alerts.reply().getAlerts().getAlerts()[0]).subject == "stalled");
  w.a.answers = true;
  REQUIRE(w.a.giveBack(w.file, true).code() == Errc::kOk);
  w.rig.world.run(1s);
  CHECK_FALSE(stalled());
}

TEST_CASE("status names only the first few of many failing schedules") {
  World w;
  std::vector<InodeId> directories;
  for (int i = 0; i < 12; ++i)
    directories.push_back(inoOf(w.a.makeDirectory(w.dir, "d" + std::to_string(i))));
  for (auto& osd : w.rig.osds) osd->bytesUsed = osd->bytesTotal;
  w.setClock(10min);
  for (InodeId directory : directories) w.schedule(3600, "24h", directory);
  w.setClock(1h + 10min);
  const auto status = w.admin.call([](auto r) { r.setStatus(); });
  std::vector<std::string> lines;
  for (auto problem : status.reply().getStatus().getProblems())
    if (std::string_view(problem.cStr()).contains("schedule")) lines.emplace_back(problem.cStr());
  REQUIRE(lines.size() == 6);
  CHECK(lines[4].contains("schedule of /dir/d"));
  CHECK(lines[5].starts_with("and 7 more"));
  const auto alerts = w.admin.call([](auto r) { r.setAlerts(); });
  std::set<HistoryEvent::Topic> topics;
  for (auto alert : alerts.reply().getAlerts().getAlerts())
    topics.insert(HistoryEvent::read(alert).topic());
  for (InodeId directory : directories)
    CHECK(topics.contains({"snapshot-schedule", "inode." + std::to_string(directory.value)}));
}

}  // namespace cairn::mds::test::snapshots_test
