// Clusters whose metadata servers are a group. SimGroup checks its invariants after every event.
#include <doctest/doctest.h>

#include <algorithm>

#include "common/audit/files.h"
#include "common/base/codec.h"
#include "common/crc/crc32c.h"
#include "leveldb/env.h"
#include "test/sim/failures.h"
#include "test/sim/seeds.h"
#include "test/sim/shared_locks.h"

namespace cairn::sim::test {
namespace {

ClusterOptions groupOf(size_t members) {
  return {.osds = 2, .replicas = 2, .driftPpm = 50'000, .members = members};
}

ClusterOptions anyGroup(uint64_t seed) {
  return groupOf(std::array<size_t, 4>{3, 2, 3, 5}[seed % 4]);
}

void pass(SimGroup& group, Duration duration) {
  group.runUntil([] { return false; }, duration);
}

// Kills, stops, cuts off, pauses or slows down one member. A member that is down starts instead.
void harassMember(SimCluster& c) {
  SimGroup& group = c.group();
  SimWorld& world = c.world;
  const size_t other = world.random().below(group.size());
  const size_t i = world.chance(0.5) ? group.leader().value_or(other) : other;
  if (!group.running(i)) return group.start(i);
  const std::string host = SimGroup::host(i);
  const Duration lasts = upTo(world, 3s);
  switch (world.random().below(8)) {
    case 0:
      world.crash(group.node(i), world.chance(0.5) ? Crash::kPower : Crash::kProcess);
      return group.end(i);
    case 1:
      world.crashDuringKv(group.node(i), 1 + world.random().below(8), Crash::kPower);
      group.runUntil([&] { return !group.node(i).alive(); }, lasts);
      world.kill(group.node(i));
      return group.end(i);
    case 2:
      return group.end(i);
    case 3:
      world.pause(group.node(i));
      return world.after(lasts, [&world, &node = group.node(i)] { world.resume(node); });
    case 4: {
      DiskOptions& disk = world.machine(host).disk.options;
      disk.writeLatency = upTo(world, 3s);
      return world.after(lasts, [&disk] { disk = {}; });
    }
    default:  // mounts and OSDs still reach the member
      for (size_t n = 0; n <= group.size(); ++n) {
        const std::string peer = n < group.size() ? SimGroup::host(n) : SimGroup::kArbiterHost;
        if (n != i && world.chance(0.6)) world.network().cutOneWay(host, peer);
        if (n != i && world.chance(0.6)) world.network().cutOneWay(peer, host);
      }
      return world.after(lasts, [&world] { world.network().healAll(); });
  }
}

// Injects overlapping faults until `over`, and leaves a group that is in sync.
void harassGroup(SimCluster& c, const std::function<bool()>& over) {
  SimGroup& group = c.group();
  SimWorld& world = c.world;
  for (int round = 0; round < 200 && !group.runUntil(over, upTo(world, 100ms)); ++round) {
    group.arbiterErrors = world.chance(0.5) ? 0.3 : 0;
    for (uint64_t faults = 1 + world.random().below(4); faults > 0; --faults) {
      harassMember(c);
      pass(group, upTo(world, world.chance(0.5) ? 1500ms : 20ms));
    }
    for (size_t i = 0; i < group.size(); ++i)
      if (!group.running(i)) group.start(i);
    REQUIRE_MESSAGE(group.runUntil([&] { return group.leader().has_value(); }, 60s), group.stored);
  }
  group.arbiterErrors = 0;
  pass(group, 7s);  // lets the last fault end
  group.settle();
  c.waitForService();
}

// Returns how long the first mount takes to make a directory.
Duration timeMkdir(SimCluster& c) {
  const TimePoint begun = c.world.now();
  const std::string name = std::to_string(c.world.events());
  const auto made = c.world.await(c.clientNode(0), c.fs(0).mkdir(kRootInode, name, 0755, {}));
  REQUIRE(made.has_value());
  REQUIRE(made->has_value());
  return c.world.now() - begun;
}

// Makes the directories 0, 1, ... until `stop` is set. A mkdir that is executed twice fails.
Task<void> makeNames(Env& env, client::Filesystem& fs, const bool& stop, uint64_t& made) {
  for (; !stop; ++made) {
    const auto dir = co_await fs.mkdir(kRootInode, std::to_string(made), 0755, {});
    CHECK_MESSAGE(dir.has_value(), made);
    if (!dir) break;
    co_await sleepFor(env.reactor, env.random.below(100) * 1ms);
  }
}

void prefer(SimGroup& group, size_t i) {
  group.preferred.insert(i);
  group.end(i);
  group.settle();
}

bool comesToLead(SimGroup& group, size_t i, Duration limit) {
  return group.runUntil([&] { return group.leader() == i; }, limit);
}

void crashAndStart(SimCluster& c, size_t i, Duration down) {
  c.world.kill(c.group().node(i));
  c.group().end(i);
  pass(c.group(), down);
  c.group().start(i);
}

ClusterOptions groupWithJournal(size_t members) {
  ClusterOptions options = groupOf(members);
  options.journal = true;
  return options;
}

// Gives the member another spelling of its address, so that the old address still reaches it.
void rename(SimGroup& group, size_t i) {
  group.advertised[i] = SimGroup::host(i) + ":0" + std::to_string(group.address(i).port);
}

bool isRecordedAsRenamed(SimGroup& group, size_t i) {
  return group.record().withToken(group.member(i).replica().token())->addr == group.advertised[i];
}

// True if one of the member's problems, as `cairn mds ls` shows them, contains `text`.
bool reports(SimCluster& c, size_t i, std::string_view text) {
  SimNode& node = c.world.addNode("admin");
  Env env = node.env();
  const auto view = c.world.await(
      node, mds::askMember(env, c.group().address(i).text(), {}, [](auto r) { r.setView(0); }));
  for (auto problem : view.value().value().body<schema::GroupView>().getProblems())
    if (std::string_view(problem.cStr()).contains(text)) return true;
  return false;
}

}  // namespace

TEST_CASE("group: each change happens once across twenty takeovers") {
  forSeeds(12, [](uint64_t seed) {
    bool stop = false;
    uint64_t made = 0;
    SimCluster c(seed, anyGroup(seed));
    c.mount(0);
    c.clientNode(0).spawn(makeNames(c.clientEnv(0), c.fs(0), stop, made));
    harassGroup(c, [&] {
      const auto leader = c.group().leader();
      return stop = leader && c.group().member(*leader).replica().record().epoch > 20;
    });
    REQUIRE(stop);
    CHECK(c.metadata().inode(kRootInode)->size == made);
    c.group().checkCopies();
  });
}

TEST_CASE("group: members fail, and applications see nothing of it") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, anyGroup(seed));
    run.begin(100);
    harassGroup(run.cluster, [&] { return run.over(); });
    run.finish();
    run.cluster.group().checkCopies();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("group: no lease is held twice across changes of the leader") {
  forSeeds(4, [](uint64_t seed) {
    SharedRun run(seed, anyGroup(seed));
    run.begin(60);
    harassGroup(run.cluster, [&] { return run.over(); });
    run.finish();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("group: no lock is held twice across changes of the leader") {
  forSeeds(12, [](uint64_t seed) {
    SharedLocks locks(seed);
    SimCluster c(seed, anyGroup(seed));
    for (size_t m : {0u, 1u}) c.mount(m);
    REQUIRE(c.world.await(c.clientNode(0), locks.prepare(c.fs(0))));
    for (size_t i = 0; i < SharedLocks::kAgents; ++i)
      c.clientNode(i % 2).spawn(locks.run(i, c.clientEnv(i % 2), c.fs(i % 2), 60));
    c.world.run(1ms);
    harassGroup(c, [&] { return locks.done() || !locks.failure().empty(); });
    REQUIRE_MESSAGE(locks.failure().empty(), locks.failure());
    REQUIRE(locks.done());
    c.group().checkCopies();
  });
}

TEST_CASE("group: power is lost everywhere, and the leader's disk with it") {
  forSeeds(4, [](uint64_t seed) {
    Run run(seed, anyGroup(seed));
    SimCluster& c = run.cluster;
    for (int round = 0; round < 2; ++round) {
      run.begin(1000);
      c.group().runUntil([&] { return run.over(); }, upTo(c.world, 2s));
      const size_t leader = c.group().leader().value();
      c.losePower();
      c.group().loseDisk(leader);
      run.judge();
      c.startDaemons();
      run.mountAgain();
      run.verify();
    }
    c.group().checkCopies();
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("group: a failure stalls changes only briefly, also beside an idle mount") {
  SimCluster c(1, groupOf(3));
  for (size_t m : {0u, 1u}) c.mount(m);
  SimGroup& group = c.group();
  const auto stall = [&](const std::function<void(size_t leader, size_t follower)>& fault) {
    c.world.network().healAll();
    group.settle();
    pass(group, 7s);  // all watches are open again
    fault(*group.leader(), (*group.leader() + 1) % 3);
    return timeMkdir(c) / 1ms;
  };
  const auto isolate = [&](size_t i) {
    auto others = c.daemonHosts();
    others.insert(others.end(), {SimCluster::clientHost(0), SimCluster::clientHost(1), "etcd"});
    std::erase(others, SimGroup::host(i));
    c.world.network().partition({SimGroup::host(i)}, others);
  };
  CHECK(stall([&](size_t leader, size_t) { isolate(leader); }) < 900);
  CHECK(stall([&](size_t, size_t follower) { isolate(follower); }) < 650);
  CHECK(stall([&](size_t leader, size_t) { group.end(leader); }) < 100);
  CHECK(stall([&](size_t leader, size_t follower) {
          c.world.network().cut(SimGroup::host(leader), "etcd");
          isolate(follower);
        }) < 5000);
  CHECK(stall([&](size_t leader, size_t) {
          c.world.machine(SimGroup::host(leader)).disk.options.writeLatency = 10s;
        }) < 3000);
}

TEST_CASE("group: a leader whose disk fills hands over") {
  SimCluster c(1, groupOf(3));
  c.mount(0);
  c.world.machine(SimGroup::host(0)).kv.faults.capacityBytes = 64 * kMiB;
  pass(c.group(), 5s);
  timeMkdir(c);
  CHECK(c.group().record().epoch == 2);
}

TEST_CASE("group: a leader whose disk fills hands over to a follower whose dump has failed") {
  SimCluster c(1, groupOf(3));
  SimGroup& group = c.group();
  group.dumpsFail.insert(1);
  group.end(1);
  group.settle();
  c.world.machine(SimGroup::host(2)).kv.faults.capacityBytes =
      mds::MemberOptions().ampleSpaceBytes() - kMiB;
  pass(group, 1s);
  REQUIRE(reports(c, 1, "could not be dumped"));
  c.world.machine(SimGroup::host(0)).kv.faults.capacityBytes = 64 * kMiB;
  CHECK(comesToLead(group, 1, 5s));
}

TEST_CASE("group: a copy that does not fit is deleted, and comes again when there is room") {
  SimCluster c(1, groupOf(3));
  c.mount(0);
  SimGroup& group = c.group();
  group.end(2);
  for (int n = 0; n < 300; ++n)  // enough for a copy in several parts
    REQUIRE(c.world
                .await(c.clientNode(0),
                       c.fs(0).symlink(kRootInode, std::to_string(n), std::string(4000, 'x'), {}))
                ->has_value());
  SimVolume& volume = c.world.machine(SimGroup::host(2)).kv;
  const uint64_t used = volume.usedBytes();
  volume.faults.capacityBytes = used + mds::ServerOptions().reserve + 100 * kKiB;
  group.loseDisk(2);
  group.start(2);
  pass(group, 3s);
  CHECK(reports(c, 0, "no room for a copy"));
  CHECK(volume.usedBytes() < used + 100 * kKiB);
  volume.faults.capacityBytes.reset();
  Duration patience = 70s;
  SUBCASE("while the member runs") {}
  SUBCASE("at once after its restart") {
    group.end(2);
    pass(group, 2s);
    CHECK(!reports(c, 0, "no room for a copy"));
    group.start(2);
    patience = 10s;
  }
  CHECK(group.runUntil([&] { return group.record().inSyncCount() == 3; }, patience));
}

TEST_CASE("group: a member starts on a disk that a partial copy has filled") {
  SimCluster c(1, groupOf(2));
  SimGroup& group = c.group();
  Env env = c.world.addNode(SimGroup::host(0)).env();
  c.world.kill(group.node(0));
  group.end(0);
  REQUIRE(env.kv.files().CreateDir("mds/meta-b").ok());
  REQUIRE(audit::appendDurably(env.kv.files(), "mds/meta-b/000003.log", std::string(kMiB, 'x')));
  SimVolume& volume = c.world.machine(SimGroup::host(0)).kv;
  volume.faults.capacityBytes = volume.usedBytes();
  group.start(0);
  CHECK(!volume.anyBelow("mds/meta-b"));
}

TEST_CASE("group: a preferred member gets the lead, and each change happens once") {
  forSeeds(4, [](uint64_t seed) {
    bool stop = false;
    uint64_t made = 0;
    SimCluster c(seed, anyGroup(seed));
    c.mount(0);
    prefer(c.group(), 1);
    REQUIRE(!comesToLead(c.group(), 1, 13s));
    c.clientNode(0).spawn(makeNames(c.clientEnv(0), c.fs(0), stop, made));
    CHECK(comesToLead(c.group(), 1, 4s));
    stop = true;
    CHECK(timeMkdir(c) < 200ms);
    pass(c.group(), 2s);
    CHECK(c.group().record().epoch == 2);
    CHECK(c.metadata().inode(kRootInode)->size == made + 1);
    c.group().checkCopies();
  });
}

TEST_CASE("group: a preferred leader stays, and at its stop chooses a preferred follower") {
  SimCluster c(1, groupOf(4));
  SimGroup& group = c.group();
  prefer(group, 2);
  REQUIRE(comesToLead(group, 2, 20s));
  prefer(group, 3);
  pass(group, 20s);
  CHECK(group.record().epoch == 2);
  group.end(2);
  CHECK(comesToLead(group, 3, 200ms));
}

TEST_CASE("group: a preferred member gets the lead only when it is fit") {
  SimCluster c(1, groupOf(2));
  SimGroup& group = c.group();
  prefer(group, 1);
  auto& faults = c.world.machine(SimGroup::host(1)).kv.faults;
  const auto capacity = faults.capacityBytes;
  SUBCASE("it crashes again and again") {
    for (const Duration down : {0s, 0s, 0s, 1s, 1s}) {
      pass(group, 10s);
      crashAndStart(c, 1, down);
    }
  }
  SUBCASE("it has little room, but reports no problem yet") {
    faults.capacityBytes = mds::MemberOptions().ampleSpaceBytes() - kMiB;
    pass(group, 30s);
  }
  SUBCASE("it cannot reach the arbiter") {
    c.world.network().cut(SimGroup::host(1), SimGroup::kArbiterHost);
    pass(group, 30s);
  }
  CHECK(group.record().epoch == 1);
  faults.capacityBytes = capacity;
  c.world.network().healAll();
  CHECK(comesToLead(group, 1, 25s));
}

TEST_CASE("group: a preferred member that crashes as the leader waits longer") {
  SimCluster c(1, groupOf(2));
  SimGroup& group = c.group();
  prefer(group, 1);
  REQUIRE(comesToLead(group, 1, 20s));
  group.settle();
  crashAndStart(c, 1, 2s);
  CHECK(!comesToLead(group, 1, 55s));
  CHECK(comesToLead(group, 1, 20s));
}

TEST_CASE("group: the wait for a handover grows to an hour, and a quiet hour resets it") {
  mds::HandoverBackoff backoff;
  TimePoint now;
  for (const Duration wait : {15s, 60s, 240s, 960s, 3600s, 3600s}) {
    backoff.noteTakeover(now += 1min);
    CHECK(backoff.wait() == wait);
    backoff.noteHandover(now += wait);
  }
  backoff.noteTakeover(now + 1h);
  CHECK(backoff.wait() == 15s);
}

TEST_CASE("group: a leader that does not know of its successor answers nothing") {
  SimCluster c(1, groupOf(3));
  for (size_t m : {0u, 1u}) c.mount(m);
  c.world.network().partition({SimGroup::host(0), SimCluster::clientHost(1)},
                              {SimGroup::host(1), SimGroup::host(2), "etcd"});
  REQUIRE(c.world.await(c.clientNode(0), c.fs(0).mkdir(kRootInode, "new", 0755, {}))->has_value());
  c.world.after(5s, [&] { c.world.network().healAll(); });
  CHECK(c.world.await(c.clientNode(1), c.fs(1).lookup(kRootInode, "new"))->has_value());
}

TEST_CASE("group: followers that restart wait until the leader's lease has ended") {
  SimCluster c(1, groupOf(3));
  SimGroup& group = c.group();
  c.world.network().partition({SimGroup::host(0)}, {SimGroup::host(1), SimGroup::host(2), "etcd"});
  for (size_t i : {1u, 2u}) {
    c.world.kill(group.node(i));
    group.end(i);
    group.start(i);
  }
  REQUIRE(group.leader() == 0u);
  REQUIRE(group.runUntil([&] { return group.record().epoch == 2; }, 5s));
  CHECK(group.leader() != 0u);
}

TEST_CASE("group: a member that is not in sync does not lead") {
  SimCluster c(1, groupOf(2));
  c.mount(0);
  SimGroup& group = c.group();
  group.end(1);
  timeMkdir(c);
  group.end(0);
  group.start(1);
  CHECK(!group.runUntil([&] { return group.leader().has_value(); }, 10s));
  group.settle();
  group.checkCopies();
}

TEST_CASE("group: sessions and OSDs outlast a long wait for followers") {
  SimCluster c(1, groupOf(3));
  for (size_t m : {0u, 1u}) c.mount(m);
  SimGroup& group = c.group();
  const mds::StateMachine& state = c.metadata();
  for (size_t i : {1u, 2u}) group.end(i);
  pass(group, 90s);
  REQUIRE(!group.leader());
  for (size_t i : {1u, 2u}) group.start(i);
  const auto anyDown = [&] {
    return std::ranges::any_of(state.map().osds, [](const auto& osd) { return !osd.second.up; });
  };
  CHECK(!group.runUntil(anyDown, 15s));
  CHECK(c.metadata().fenceEpoch() == MapEpoch{});  // no session has expired
}

TEST_CASE("group: mirrored files that end in their own CRC32C are told apart") {
  SimWorld world(1);
  Env env = world.addNode("mds").env();
  mds::MemberOptions options;
  options.mds.server.backup.directory = "backup";
  const mds::Mirror mirror(env, options, mds::FileArea::kMoves);
  const auto store = [&](const std::string& text) {
    const std::string crc = codec::Encoder().fixed64(crc32c(mds::asBytes(text))).take();
    REQUIRE(mirror.write("day.moves", 0, text + crc, true, true).has_value());
  };
  store("one");
  const auto follower = mirror.list().value();
  CHECK(mirror.compare(follower)->missing.empty());
  store("two");
  CHECK(mirror.compare(follower)->missing.size() == 1);
}

TEST_CASE("group: a member gets a new address while the old one still reaches it") {
  SimCluster c(1, groupOf(3));
  SimGroup& group = c.group();
  group.end(1);
  rename(group, 1);
  c.world.network().cut(SimGroup::host(1), SimGroup::kArbiterHost);  // the leader calls first
  group.start(1);
  group.settle();
  c.world.network().healAll();
  REQUIRE(group.runUntil([&] { return isRecordedAsRenamed(group, 1); }, 10s));
  group.settle();
  c.world.network().cut(SimGroup::host(2), SimGroup::kArbiterHost);
  group.end(0);
  CHECK(comesToLead(group, 1, 3s));
}

TEST_CASE("group: if all addresses change at once, one member needs its old address to lead") {
  SimCluster c(1, groupOf(3));
  SimGroup& group = c.group();
  for (size_t i : {2u, 1u, 0u}) c.world.kill(group.node(i));
  for (size_t i : {2u, 1u, 0u}) group.end(i);
  for (size_t i : {0u, 1u, 2u}) {
    rename(group, i);
    group.start(i);
  }
  REQUIRE(!group.runUntil([&] { return group.leader().has_value(); }, 5s));  // each may be a copy
  CHECK(reports(c, 0, "Only a leader can change this member's address"));
  group.end(0);
  group.advertised.erase(0);
  group.start(0);
  REQUIRE(group.runUntil(
      [&] { return isRecordedAsRenamed(group, 1) && isRecordedAsRenamed(group, 2); }, 10s));
  group.settle();
  group.end(0);
  rename(group, 0);
  group.start(0);
  CHECK(group.runUntil([&] { return isRecordedAsRenamed(group, 0); }, 10s));
  group.settle();
}

TEST_CASE("group: changes go on while a needed follower's backup directory hangs") {
  SimCluster c(1, groupWithJournal(3));
  c.mount(0);
  SimGroup& group = c.group();
  group.end(2);
  timeMkdir(c);
  // A new term lists the follower's files.
  group.backupHangs.insert(1);
  c.world.network().cut(SimGroup::host(1), SimGroup::kArbiterHost);
  crashAndStart(c, 0, 0s);
  REQUIRE(comesToLead(group, 0, 5s));
  c.world.network().healAll();
  SUBCASE("the order times out") {
    pass(group, 70s);
    CHECK(reports(c, 0, "backup: does not answer"));
  }
  SUBCASE("the connection breaks") {
    pass(group, 1s);
    c.world.network().reset(SimGroup::host(0), SimGroup::host(1));
    pass(group, 1s);
  }
  REQUIRE(group.leader() == 0u);
  CHECK(timeMkdir(c) < 10s);
  const uint64_t epoch = group.record().epoch;
  group.end(0);
  pass(group, 3s);
  CHECK(group.record().epoch == epoch);  // the old work could change a new leader's files
  group.backupHangs.clear();
  c.world.kill(group.node(1));
  group.end(1);
  group.settle();
}

TEST_CASE("group: two members that cannot reach each other let a third one get its copy") {
  forSeeds(3, [](uint64_t seed) {
    SimCluster c(seed, groupOf(3));
    c.mount(0);
    SimGroup& group = c.group();
    group.end(2);
    for (int n = 0; n < 300; ++n)
      REQUIRE(c.world
                  .await(c.clientNode(0),
                         c.fs(0).symlink(kRootInode, std::to_string(n), std::string(4000, 'x'), {}))
                  ->has_value());
    for (size_t i : {0u, 1u})  // the copy takes about 5 s
      c.world.network().link(SimGroup::host(i), SimGroup::host(2)).bytesPerSec = 250'000;
    group.loseDisk(2);
    group.start(2);
    pass(group, 1s);
    REQUIRE(!group.member(2).replica().hasData());
    c.world.network().cut(SimGroup::host(0), SimGroup::host(1));
    pass(group, 1s);
    CHECK(group.runUntil([&] { return group.leader().has_value(); }, 60s));
  });
}

TEST_CASE("group: a leader that cannot list its backup directory says why no member joins") {
  SimCluster c(1, groupWithJournal(2));
  SimGroup& group = c.group();
  group.backupFails.insert(0);
  crashAndStart(c, 0, 0s);
  c.world.network().cut(SimGroup::host(1), SimGroup::kArbiterHost);
  REQUIRE(comesToLead(group, 0, 5s));
  c.world.network().healAll();
  crashAndStart(c, 1, 2s);
  pass(group, 2s);
  CHECK(reports(c, 0, "not in sync: the leader cannot read"));
  group.backupFails.clear();
  group.settle();
}

TEST_CASE("group: the leader writes a lost record again") {
  SimCluster c(1, groupOf(3));
  c.group().stored.clear();
  REQUIRE(c.group().runUntil([&] { return !c.group().stored.empty(); }, 4s));
  CHECK(c.group().record().inSyncCount() == 3);
}

}  // namespace cairn::sim::test
