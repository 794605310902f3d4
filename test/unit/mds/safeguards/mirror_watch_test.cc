#include "mds/safeguards/mirror_watch.h"

#include "common/mirror/ledger_names.h"
#include "common/mirror/records.h"
#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {
namespace {

struct MirrorWatchRig : Rig {
  MirrorWatchRig() {
    startOsds(3);
    REQUIRE(client.openSession().code() == Errc::kOk);
    ledgers = inoOf(client.makeDirectory(kRootInode, kLedgers));
  }
  void add(const std::string& name, mirror::Role role) {
    join(inoOf(client.makeDirectory(kRootInode, name)), role);
  }
  void join(InodeId dir, mirror::Role role) {
    ledger = inoOf(client.create(ledgers, ledgerName(dir)));
    note(mirror::Membership{role});
  }
  void note(const char* name, const std::string& bytes) {
    REQUIRE(client.mutate(changes::setxattr(ledger, xattrOfNote(name), bytes)).code() == Errc::kOk);
  }
  void note(const auto& record) { note(record.kNote, mirror::encode(record)); }
  void startRunner() {
    locks.set({ledger, {SessionId{9}, LockSpace::kFlock, 2}, {.type = LockType::kWrite}}, {});
  }
  void addSource() {
    add("home", mirror::Role::kSource);
    note(mirror::Settings{"far", "/home"});
  }
  std::string toldAfter(Duration time) {
    for (auto& osd : osds) osd->stopBeating();  // heartbeats make simulated time slow
    for (; time > 0s; time -= 1s) {
      world.run(1s);
      REQUIRE(client.getattr(kRootInode).code() == Errc::kOk);  // keeps the session
    }
    return told();
  }
  // The texts of all alerts, one a line.
  std::string told() {
    watch->look();
    health = {};
    watch->judge(health);
    std::string text;
    for (const HistoryEvent& alert : health.alerts) text += alert.text + "\n";
    return text;
  }
  std::string toldAtLag(Duration lag) {
    mirror::Progress progress;
    progress.syncedNs = env->reactor.wallNow() - lag.count();
    progress.every = 5min;
    note(progress);
    return told();
  }

  Client client{world};
  InodeId ledgers, ledger;
  LockTable locks;
  std::optional<MirrorWatch> watch{std::in_place, *env, state(), locks};
  Health health;  // of the last told()
};

}  // namespace

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a source needs a target and rounds") {
  add("home", mirror::Role::kSource);
  CHECK(told().contains("has no target"));
  note(mirror::Settings{"far", "/home"});
  CHECK(told().contains("has no runner"));
  CHECK(toldAtLag(9min) == "");
  CHECK(toldAtLag(11min).contains("has no runner"));
  startRunner();
  CHECK(toldAtLag(14min) == "");
  CHECK(toldAtLag(16min).contains("over 15min behind"));
  note(mirror::Progress());  // the first copy
  CHECK(told() == "");
  note(mirror::Progress::kNote, "junk");
  CHECK(told().contains("cannot read"));
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: each target of a source has its own alert") {
  addSource();
  const InodeId first = ledger;
  note(mirror::Settings{.host = "near", .path = "/home", .names = {"far"}});
  const InodeId dir = state().lookup(kRootInode, "home")->ino;
  ledger = inoOf(client.create(ledgers, ledgerName(dir) + kRouteInfix + "far"));
  note(mirror::Settings{"far", "/home", 1h});
  CHECK(told().contains("/home to the target far has no runner"));
  CHECK(health.alerts.at(0).topic() != health.alerts.at(1).topic());
  startRunner();
  CHECK(!toldAtLag(2h).contains("far"));
  CHECK(toldAtLag(4h).contains("far is over 3h behind"));
  ledger = first;
  SUBCASE("the default target is removed") {
    note(mirror::Settings{.host = "", .path = "", .names = {"far"}});
    CHECK(told().contains("far"));
  }
  SUBCASE("the named target is removed") {
    note(mirror::Settings{"near", "/home"});
    CHECK(!told().contains("far"));
  }
  SUBCASE("the source is demoted") {
    note(mirror::Membership{mirror::Role::kDemoted});
    CHECK(!told().contains("far"));
  }
  CHECK(health.alerts.size() == 1);
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a target misses its source") {
  add("home", mirror::Role::kTarget);
  CHECK(toldAtLag(14min) == "");
  CHECK(toldAtLag(16min).contains("no round for over 15min"));
  client.makeDirectory(kRootInode, "other");
  REQUIRE(client.rename(kRootInode, "other", "home").code() == Errc::kOk);
  CHECK(told() == "");
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a relay is not blamed for its source") {
  add("home", mirror::Role::kTarget);
  const InodeId own = ledger;
  note(mirror::Settings{.host = "", .path = "", .names = {"vault"}, .relayed = {"vault"}});
  toldAtLag(2h);
  const InodeId dir = state().lookup(kRootInode, "home")->ino;
  const InodeId route = ledger =
      inoOf(client.create(ledgers, ledgerName(dir) + kRouteInfix + "vault"));
  note(mirror::Settings{"far", "/home"});
  CHECK(told().contains("vault has no runner"));
  startRunner();
  CHECK(toldAtLag(2h).contains("has received no round"));
  CHECK(health.alerts.size() == 1);
  CHECK(toldAtLag(3h).contains("vault is over 30min behind"));
  ledger = own;
  toldAtLag(1s);
  ledger = route;
  CHECK(toldAtLag(29min) == "");
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a long first copy leaves time to catch up") {
  told();
  SUBCASE("source") {
    addSource();
    startRunner();
    told();
    CHECK(toldAfter(20min) == "");
  }
  SUBCASE("target") {
    const InodeId dir = inoOf(client.makeDirectory(kRootInode, "home"));
    toldAfter(20min);
    join(dir, mirror::Role::kTarget);
  }
  CHECK(toldAtLag(20min) == "");
  CHECK(toldAfter(19min) == "");
  CHECK(toldAfter(2min).contains("over 15min"));
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a long first copy does not hide a dead runner") {
  told();
  addSource();
  told();
  toldAfter(20min);
  CHECK(toldAtLag(20min) == "");
  CHECK(toldAfter(11min).contains("has no runner"));
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: an old first snapshot does not hide the lag") {
  told();
  SUBCASE("source") {
    addSource();
    startRunner();
  }
  SUBCASE("source with a new address") {
    addSource();
    startRunner();
    toldAtLag(1s);
    toldAfter(5min);
    note(mirror::Progress());
  }
  SUBCASE("target") {
    add("home", mirror::Role::kTarget);
  }
  told();
  toldAfter(1min);
  CHECK(toldAtLag(72h) == "");
  CHECK(toldAfter(2min).contains("over 15min"));
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a first round from a base must not stall") {
  told();
  addSource();
  startRunner();
  CHECK(toldAfter(2min) == "");
  mirror::Progress progress;
  progress.snapshot = "base";
  note(progress);
  told();
  CHECK(toldAfter(14min) == "");
  CHECK(health.undecided.empty());
  CHECK(toldAfter(2min).contains("over 15min behind"));
  const auto topic = health.alerts.at(0).topic();
  watch.emplace(*env, state(), locks);
  CHECK(toldAfter(1s) == "");
  CHECK(std::ranges::count(health.undecided, topic) == 1);
  CHECK(toldAtLag(1s) == "");
  CHECK(health.undecided.empty());
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a new leader leaves time for a round") {
  addSource();
  CHECK(toldAtLag(12h).contains("has no runner"));
  const auto topic = health.alerts.at(0).topic();
  watch.emplace(*env, state(), locks);
  CHECK(toldAfter(14min) == "");
  CHECK(std::ranges::count(health.undecided, topic) == 1);
  CHECK(toldAfter(2min).contains("has no runner"));
  CHECK(toldAtLag(1s) == "");
  CHECK(health.undecided.empty());
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a runner may repeat a failed round") {
  const auto toldAtFailure = [&] {
    mirror::Progress progress;
    progress.error = "the link broke";
    progress.errorNs = env->reactor.wallNow();
    note(progress);
    return told();
  };
  addSource();
  CHECK(toldAtFailure().contains("the link broke"));
  startRunner();
  CHECK(toldAtFailure() == "");
  CHECK(toldAfter(2min) == "");
  CHECK(toldAtFailure().contains("the link broke"));
  CHECK(toldAtLag(1s) == "");
  CHECK(toldAtFailure() == "");
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: many mirrors give few and steady alerts") {
  for (int i = 0; i < 300; ++i) add("d" + std::to_string(i), mirror::Role::kDemoted);
  told();
  for (int i = 0; i < 3; ++i) CHECK(told().contains("in all, 300 mirrors"));
  CHECK(std::ranges::count(told(), '\n') == 11);
}

TEST_CASE_FIXTURE(MirrorWatchRig, "mirror watch: a huge parent is listed once, in steps") {
  const InodeId file = inoOf(client.create(kRootInode, "file"));
  for (int i = 0; i < 33'000; ++i)
    client.mutate(changes::link(file, kRootInode, std::to_string(i)));
  const std::string last = state().readdir(kRootInode, 0, 40'000)->back().name;
  client.unlink(kRootInode, last);
  add(last, mirror::Role::kDemoted);
  CHECK(told().contains("/#"));
  for (int i = 0; i < 2; ++i) {
    world.run(11s);
    CHECK(told().contains("/" + last));
  }
}

}  // namespace cairn::mds::test
