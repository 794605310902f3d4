// Mounts that are cut off or paused, and come back (cairn-outages(7)).
#include <fcntl.h>

#include <algorithm>

#include "common/cluster/mds_clients.h"
#include "test/sim/batch_run.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

// Mount 0 has locked the file "log", and has buffered data for it.
class OutageRun : public BatchRun {
 public:
  static constexpr Duration kSilence = 12500ms;
  using Open = std::shared_ptr<client::Handle>;

  explicit OutageRun(uint64_t seed, Duration grace = {})
      : BatchRun(seed, {.osds = 2, .replicas = 2, .clients = 3, .outageGrace = grace}) {
    must({{PathStep::kWrite, "log", "x"}, {PathStep::kSync}});
    file = stat(0, "log").ino;
    log = open(0, file, O_WRONLY);
    REQUIRE(result(0, lock(0, log)));
    append();
  }

  client::Attr stat(size_t m, std::string path) {
    return value(m, statPath(cluster.fs(m), top, std::move(path)));
  }
  Open open(size_t m, InodeId ino, int flags = O_RDONLY) {
    return value(m, cluster.fs(m).open(ino, flags)).handle;
  }
  void close(size_t m, const Open& h) {
    cluster.world.await(cluster.clientNode(m), cluster.fs(m).release(h));
  }
  Task<Result<void>> lock(size_t m, const Open& h,
                          std::shared_ptr<client::LockWait> waits = nullptr) {
    return cluster.fs(m).lock(h, {LockSpace::kRange, 1, {0, 1, LockType::kWrite}}, waits);
  }
  void append() {
    Buffer data = cluster.clientEnv(0).buffers.get(1);
    std::ranges::fill(data.bytes(), 'x');
    REQUIRE(result(0, cluster.fs(0).write(log, size++, std::move(data), {})));
  }
  std::string read(size_t m, const Open& h) {
    std::string text;
    for (const Buffer& part : value(m, cluster.fs(m).read(h, 0, kBlockSize, {})))
      text += mds::asText(part.bytes());
    return text;
  }
  void cutOff(size_t m) {
    cluster.world.network().partition({SimCluster::clientHost(m)}, cluster.daemonHosts());
  }
  void cutFromOsds(size_t m) {
    cluster.world.network().partition({SimCluster::clientHost(m)},
                                      {SimCluster::osdHost(0), SimCluster::osdHost(1)});
  }
  // Ends all cuts. True if mount 0 has kept its data and its lock.
  bool survives() {
    cluster.world.network().healAll();
    if (!result(0, cluster.fs(0).fsync(log))) return false;
    const Open other = open(2, file, O_RDWR);
    CHECK(read(2, other) == std::string(size, 'x'));
    CHECK_FALSE(result(2, lock(2, other)));
    close(2, other);
    return true;
  }
  Duration timeOf(const std::function<void()>& work) {
    const TimePoint start = cluster.world.now();
    work();
    return cluster.world.now() - start;
  }
  Task<void> awaitLock(size_t m, Open h) {
    const auto waits = std::make_shared<client::LockWait>(cluster.clientEnv(m).reactor);
    granted = (co_await lock(m, h, waits)).has_value();
  }

  InodeId file;
  Open log;
  uint64_t size = 1;
  bool granted = false;
};

}  // namespace

TEST_CASE("outage: others change all that a mount has cached, and it loses nothing") {
  forSeeds(3, [](uint64_t seed) {
    OutageRun run(seed);
    SimWorld& world = run.cluster.world;
    REQUIRE(run.take(1, {PathStep::kWrite, "input", "0"}) == Errc::kOk);
    const auto input = run.open(0, run.stat(0, "input").ino);
    for (int round = 1; round < 6; ++round) {
      const uint64_t committed = run.stat(1, "log").size;
      run.append();
      const uint64_t how = world.random().below(3);
      if (how == 0) world.pause(run.cluster.clientNode(0));
      if (how == 1) world.network().cutOneWay(SimCluster::clientHost(0), SimCluster::mdsHost());
      if (how == 2) run.cutOff(0);
      const Duration others = run.timeOf([&] {
        for (int i = 0; i < 60; ++i) run.take(1, randomStep(world.random()));
        REQUIRE(run.take(1, {PathStep::kWrite, "input", std::to_string(round)}) == Errc::kOk);
        CHECK(run.stat(1, "log").size == committed);
      });
      CHECK(others < run.kSilence + 3s);
      world.run(upTo(world, world.chance(0.2) ? 90s : 5s));
      if (how == 0) world.resume(run.cluster.clientNode(0));
      world.network().healAll();
      if (world.chance(0.3)) killDaemon(run);
      const std::string text = run.read(0, input);
      CHECK(text.ends_with(std::to_string(round)));
      REQUIRE(run.survives());
      for (const TreeFacts facts : {TreeFacts::kStat, TreeFacts::kContents}) {
        const std::string shown = run.tree(0, facts);
        CHECK(shown == run.tree(2, facts));
      }
    }
    run.close(0, input);
    run.close(0, run.log);
    run.check();
  });
}

TEST_CASE("outage: the use of a written file ends the session, after the grace") {
  for (const Duration grace : {0s, 40s}) {
    OutageRun run(1, grace);
    const auto follower = run.open(2, run.file);
    run.append();
    run.cutOff(0);
    const Duration waited = run.timeOf([&] {
      CHECK(run.stat(1, "log").size == 2);
      CHECK(run.value(2, run.cluster.fs(2).getattr(run.file)).size == 2);
    });
    CHECK(std::chrono::abs(waited - std::max(grace, run.kSilence)) < 1s);
    CHECK_FALSE(run.survives());
  }
}

TEST_CASE("outage: a snapshot does not pass an absent writer") {
  OutageRun run(1);
  run.cutOff(0);
  run.stat(1, "log");
  REQUIRE(run.take(1, {PathStep::kMkdir, ".snap/one"}) == Errc::kOk);
  CHECK_FALSE(run.survives());
}

TEST_CASE("outage: a schedule of snapshots waits for an absent writer") {
  OutageRun run(1);
  SUBCASE("it reaches no daemon") {
    run.cutOff(0);
  }
  SUBCASE("it reaches only the MDS") {
    run.cutFromOsds(0);
  }
  run.cluster.world.run(20s);  // the MDS knows by then
  run.cluster.administer([&](schema::Mutation::Builder m) {
    auto schedule = m.initSnapshotSchedule();
    schedule.setDir(run.top.value);
    schedule.setEverySec(60);
    schedule.setKeep("24h");
  });
  run.cluster.world.run(140s);
  CHECK(run.cluster.metadata().snapshots().empty());
  CHECK(run.survives());
  run.cluster.world.run(70s);
  CHECK_FALSE(run.cluster.metadata().snapshots().empty());
}

TEST_CASE("outage: the grace covers a writer that reaches no OSD") {
  for (const Duration cut : {100s, 170s}) {
    OutageRun run(1, 2min);
    run.cutFromOsds(0);
    run.cluster.world.after(cut, [&run] { run.cluster.world.network().healAll(); });
    const Duration waited = run.timeOf([&] { run.stat(1, "log"); });
    CHECK(waited > std::min<Duration>(cut, 2min));
    CHECK(waited < 160s);
    CHECK(run.survives() == (cut < 2min));
  }
}

TEST_CASE("outage: a mount that reaches no OSD holds up no writer by a read or a truncation") {
  OutageRun run(1);
  SimCluster& c = run.cluster;
  run.append();
  const auto other = run.open(1, run.file, O_RDWR | O_DIRECT);
  run.cutFromOsds(1);
  std::optional<Result<std::vector<Buffer>>> read;
  std::optional<Result<client::Attr>> truncated;
  SUBCASE("a read") {
    c.clientNode(1).spawn(cairn::detail::storeResult(c.fs(1).read(other, 0, kBlockSize, {}), read));
  }
  SUBCASE("a truncation") {
    client::AttrChange change;
    change.size = --run.size;
    c.clientNode(1).spawn(cairn::detail::storeResult(c.fs(1).setattr(run.file, change), truncated));
  }
  c.world.run(1s);
  const Duration took = run.timeOf([&] {
    for (int i = 0; i < 10; ++i, c.world.run(100ms)) run.append();
  });
  CHECK(took < 6s);
  CHECK(run.survives());
  REQUIRE(c.world.runUntil([&] { return read || truncated; }, 5s));
  CHECK((read ? read->has_value() : truncated->has_value()));
  CHECK(run.lostSessions == 0);
}

TEST_CASE("outage: a read ends when another mount has removed the chunk that it waits for") {
  OutageRun run(1);
  SimCluster& c = run.cluster;
  const auto other = run.open(1, run.file, O_RDONLY | O_DIRECT);
  run.cutFromOsds(1);
  std::optional<Result<std::vector<Buffer>>> read;
  c.clientNode(1).spawn(cairn::detail::storeResult(c.fs(1).read(other, 0, kBlockSize, {}), read));
  c.world.run(1s);
  client::AttrChange change;
  change.size = 0;
  run.value(0, c.fs(0).setattr(run.file, change));
  REQUIRE(c.world.runUntil([&] { return read.has_value(); }, 40s));
  CHECK((*read && (*read)->empty()));
}

TEST_CASE("outage: an absent waiter is granted no lock") {
  OutageRun run(1);
  run.cluster.clientNode(1).spawn(run.awaitLock(1, run.open(1, run.file, O_WRONLY)));
  run.cluster.world.run(1s);
  run.cutOff(1);
  run.cluster.world.run(run.kSilence + 1s);
  run.close(0, run.log);
  REQUIRE(run.result(0, run.lock(0, run.log = run.open(0, run.file, O_WRONLY))));
  run.close(0, run.log);
  run.cluster.world.network().healAll();
  CHECK(run.cluster.world.runUntil([&] { return run.granted; }, 30s));
  CHECK(run.lostSessions == 0);
}

TEST_CASE("outage: a killed mount gets no grace") {
  OutageRun run(1, 5min);
  run.log.reset();
  run.cluster.killMount(0);
  CHECK(run.timeOf([&] { run.open(1, run.file); }) < run.kSilence + 1s);
}

TEST_CASE("outage: a session outlasts its timeout, but not that of outages") {
  OutageRun run(1);
  for (const Duration cut : {2min, 11min}) {
    run.append();
    run.cutOff(0);
    run.cluster.world.run(cut);
    CHECK(run.survives() == (cut < 10min));
  }
}

TEST_CASE("outage: a waiter that was cut off too lets the lock's holder return") {
  forSeeds(2, [](uint64_t seed) {
    OutageRun run(seed);
    SimWorld& world = run.cluster.world;
    run.cluster.clientNode(1).spawn(run.awaitLock(1, run.open(1, run.file, O_WRONLY)));
    world.run(1s + upTo(world, 3s));
    run.append();
    for (size_t m : {0, 1}) run.cutOff(m);
    world.run(20s + upTo(world, 60s));
    world.network().healAll();
    run.cutOff(0);
    world.run(12s);
    CHECK(run.survives());
    CHECK_FALSE(run.granted);
    run.close(0, run.log);
    CHECK(world.runUntil([&] { return run.granted; }, 10s));
  });
}

static OutMessage askForMap() {
  OutMessage message;
  message.body<schema::MdsRequest>().setMap(0);
  return message;
}

TEST_CASE("outage: a tool soon passes a first address that is silent") {
  SimCluster c(1, {.osds = 1, .replicas = 1, .clients = 1, .members = 3});
  c.mount(0);
  SimGroup& group = c.group();
  const Endpoint off = group.address((*group.leader() + 1) % 3);
  c.world.network().cut(SimCluster::clientHost(0), off.host);
  MdsClients tool(c.clientEnv(0), {off, group.address(*group.leader())}, {});
  const TimePoint began = c.world.now();
  CHECK(c.world.await(c.clientNode(0), tool.callAny(askForMap, 10s))->has_value());
  c.world.await(c.clientNode(0), tool.close());
  CHECK(c.world.now() - began < 1500ms);
}

TEST_CASE("outage: a tool that is cut from the leader alone says so") {
  SimCluster c(1, {.osds = 1, .replicas = 1, .clients = 1, .members = 3});
  c.mount(0);
  SimGroup& group = c.group();
  const Endpoint leader = group.address(*group.leader());
  c.world.network().cut(SimCluster::clientHost(0), leader.host);
  MdsClients tool(c.clientEnv(0), {group.address(0), group.address(1), group.address(2)}, {});
  const auto reply = c.world.await(c.clientNode(0), tool.callAny(askForMap, 10s));
  c.world.await(c.clientNode(0), tool.close());
  REQUIRE(!*reply);
  CHECK(reply->error().message.contains("this machine does not reach " + leader.text()));
}

}  // namespace cairn::sim::test
