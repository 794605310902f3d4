// A dump and the change files give the server's records, or the restore says what is missing.
#include "mds/backup/rebuild.h"

#include "common/sim/sim_machine.h"
#include "mds/backup/change_writer.h"
#include "mds/state/keys.h"
#include "mds/state/records.h"
#include "test/unit/mds/server/fixture.h"

namespace cairn::mds::test {
namespace {

struct BackedUp : Rig {
  using Records = std::map<std::string, std::string>;
  Peer admin{world, "admin", {schema::Hello::Role::ADMIN, {}, 0}};
  sim::SimVolume& volume = world.machine("mds").kv;
  int serial = 0;
  std::string rebuiltIn;

  explicit BackedUp(uint64_t seed = 1) : Rig(seed) {
    options.server.backup.directory = "backup";
    options.server.audit.on = true;
    stopMds();
    startMds();
    startOsds(4);
    syncAll();
    osds[0]->bytesUsed = osds[0]->bytesTotal / 10 * 8;  // so the leader steers new chunks
    world.run(2s);
  }
  // Returns the last of the new files.
  InodeId work(int files = 3) {
    Client client(world);
    client.openSession();
    InodeId file;
    while (files-- != 0) {
      file = inoOf(client.create(kRootInode, std::to_string(++serial)));
      REQUIRE(client.allocate(file, 8).code() == Errc::kOk);
    }
    return file;
  }
  void workAndWait() {
    work();
    world.run(3s);
  }
  void dump() {
    REQUIRE(admin.call([](auto r) { r.initDump(); }).code() == Errc::kOk);
  }
  std::vector<std::string> files(std::string_view suffix) {
    auto all = volume.list();
    std::erase_if(all, [&](const std::string& path) { return !path.ends_with(suffix); });
    std::ranges::sort(all);
    return all;
  }
  // The records of names, inodes and chunks.
  static Records namespaceOf(KvIterator& records) {
    Records all;
    for (records.seek(""); records.valid(); records.next())
      if (std::string_view("CDIX").contains(records.key()[0]))
        all.emplace(records.key(), records.value());
    return all;
  }
  Records live() { return namespaceOf(**state().records()); }
  Result<Records> rebuilt(RebuildOptions from = {"backup"}) {
    auto plan = Rebuild::plan(*env, std::move(from));
    TRY(plan);
    rebuiltIn = "rebuilt" + std::to_string(++serial);
    const auto done = world.await(*node, plan->run(rebuiltIn + "/meta"));
    TRY(*done);
    return namespaceOf(*env->kv.open(env->reactor, rebuiltIn + "/meta", {}).value()->iterate());
  }
  void startRebuilt() {
    SingleLogOptions log;
    log.path = rebuiltIn + "/log";
    log.bytes = options.logBytes;
    log.identity = kCluster;
    REQUIRE(*world.await(*node, CommandLog::makeSingle(*env, std::move(log))));
    stopMds();
    options.directory = rebuiltIn;
    startMds();
    REQUIRE(until([&] { return !state().mapLost(); }));
  }
  void checkRebuilt(const Records& expected, RebuildOptions from = {"backup"}) {
    const auto got = rebuilt(std::move(from));
    REQUIRE_MESSAGE(got.has_value(), got.error().text());
    CHECK((*got == expected));
  }
};

}  // namespace

TEST_CASE("rebuild: crashes leave no gap, and a replay gives steered chunks the same ids") {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    BackedUp rig(seed);
    SeededRandom random(seed);
    const auto chunks = rig.state().chunks(rig.work(), 0, 8).value();
    REQUIRE(chunks.back().id.value - chunks.front().id.value > 7);  // ids were skipped
    for (int round = 0; round < 6; ++round) {
      rig.world.run(1ms * random.below(2500));
      rig.work(round == 3 ? 280 : 3);  // 280 files cause a checkpoint
      const auto before = rig.live();
      rig.restartMds(random.chance(1, 2) ? sim::Crash::kPower : sim::Crash::kProcess);
      CHECK((rig.live() == before));
      rig.world.run(12s);  // the old session expires
    }
    CHECK(rig.files(".dump").size() == 1);
    rig.checkRebuilt(rig.live());
  }
}

TEST_CASE_FIXTURE(BackedUp, "rebuild: it ends at the chosen time, and passes a damaged dump") {
  workAndWait();
  const Records early = live();
  const WallNs then = env->reactor.wallNow();
  workAndWait();
  dump();
  workAndWait();
  checkRebuilt(early, {.source = "backup", .until = then});
  CHECK(rebuilt({.source = "backup", .until = 1}).error().code == Errc::kNotFound);
  volume.find(files(".dump").back())->bytes[200] ^= 1;
  checkRebuilt(live());
}

TEST_CASE_FIXTURE(BackedUp, "rebuild: a gap is refused, and the next start closes it with a dump") {
  const Records early = live();
  const auto file = volume.find(files(".changes").back());
  const size_t intact = file->bytes.size();
  workAndWait();
  workAndWait();
  for (const size_t at : {0, 9, 17, 23, 60}) {  // magic, sum, size and body of a block
    file->bytes[intact + at] ^= 1;
    CHECK(rebuilt().error().message.contains("earlier ones are missing"));
    checkRebuilt(early, {.source = "backup", .loseData = true});
    file->bytes[intact + at] ^= 1;
  }
  file->bytes[intact] ^= 1;
  stopMds();
  startMds();
  world.run(2s);
  CHECK(files(".dump").size() == 2);
  checkRebuilt(live());
}

TEST_CASE_FIXTURE(BackedUp, "rebuild: the histories before and after a restore do not mix") {
  dump();  // with the OSDs
  for (int i = 0; i < 3; ++i) workAndWait();
  const Records abandoned = live();
  const WallNs then = env->reactor.wallNow();
  REQUIRE(rebuilt({files(".dump").back()}));
  startRebuilt();
  workAndWait();
  checkRebuilt(live());
  checkRebuilt(abandoned, {.source = "backup", .until = then});
  REQUIRE(env->kv.files().RemoveFile(files(".dump").back()).ok());
  CHECK(rebuilt().error().code == Errc::kCorrupt);
  world.run(70s);  // the server notices that its changes do not continue the older dump
  checkRebuilt(live());
}

TEST_CASE_FIXTURE(BackedUp,
                  "rebuild: a deleted change file causes a dump, and keeps its name free") {
  const std::string deleted = files(".changes").back();
  REQUIRE(env->kv.files().RemoveFile(deleted).ok());
  work();
  REQUIRE(until([&] { return files(".dump").size() == 2; }, 70s));
  CHECK_FALSE(env->kv.files().FileExists(deleted));
  checkRebuilt(live());

  for (const std::string& path : files(".changes")) REQUIRE(env->kv.files().RemoveFile(path).ok());
  volume.find(files(".dump").back())->bytes.resize(100);
  CHECK(rebuilt().error().message.contains("before the unreadable dump"));
}

TEST_CASE_FIXTURE(BackedUp, "rebuild: the loss of an older change file causes one dump") {
  workAndWait();
  const std::string older = files(".changes").back();
  world.run(40s);  // a checkpoint trims the log
  workAndWait();
  stopMds();
  startMds();
  workAndWait();
  REQUIRE(files(".dump").size() == 1);
  REQUIRE(env->kv.files().RemoveFile(older).ok());
  REQUIRE_FALSE(rebuilt());
  world.run(130s);
  CHECK(files(".dump").size() == 2);
  checkRebuilt(live());
}

TEST_CASE("change writer: failed writes lose nothing up to the limit of memory") {
  sim::SimWorld world(1);
  Peer host(world, "writer", {});
  leveldb::Env& files = host.env.kv.files();
  const DumpInfo start{kCluster, {LogIndex(1), 1}};
  ChangeWriter writer(host.env, {.directory = "backup"}, kCluster, start.last);
  TaskScope running(host.env.reactor);
  running.spawn(writer.run());
  uint64_t last = 1;
  const auto add = [&](uint64_t commands, uint32_t words = 0) {
    while (commands-- != 0) {
      Draft draft(words);
      draft.command().setRandom(++last);
      draft.command().initOpenBy(words);
      writer.add(LogIndex(last), draft.finish(host.env.buffers)->bytes());
    }
    return *world.await(host.node, writer.flush(1s));
  };
  const auto reached = [&] {
    ChangeChain chain(start, INT64_MAX, [](LogIndex, Bytes) { return Result<void>{}; });
    REQUIRE(chain.followFiles(files, "backup"));
    return chain.end().index.value;
  };
  sim::KvFaults& faults = world.machine("writer").kv.faults;
  faults.appendError = faults.syncError = 0.2;
  for (int i = 0; i < 50; ++i)
    if (add(3)) REQUIRE(reached() == last);
  faults = {};
  CHECK(add(kCommandsPerChangeFile + 1));
  CHECK(reached() == last);
  std::vector<std::string> names;
  REQUIRE(files.GetChildren("backup", &names).ok());
  CHECK(std::ranges::any_of(
      names, [&](auto& n) { return endOfChangeFile(n, kCluster) > LogIndex(last); }));
  CHECK(writer.gaps() == 0);

  faults.appendError = 1;
  CHECK_FALSE(add(70, kMiB / 8));
  CHECK(writer.gaps() > 0);
  CHECK(writer.problem().contains("not backed up"));
  writer.stop();
  CHECK(world.await(host.node, running.join()));
}

TEST_CASE_FIXTURE(BackedUp, "rebuild: changes are kept until two dumps hold them") {
  const std::string first = files(".changes").front();
  REQUIRE(rebuilt());
  {  // stands for many commands
    auto kv = env->kv.open(env->reactor, rebuiltIn + "/meta", {}).value();
    Counters counters = decodeCounters("", kv->get(keys::counters()).value()).value();
    counters.applied.value += kCommandsPerChangeFile;
    KvBatch batch;
    batch.put(keys::counters(), encodeCounters(counters));
    REQUIRE(kv->write(batch));
  }
  startRebuilt();
  world.run(2s);
  CHECK(files(".dump").size() == 2);
  CHECK(files(".changes").front() == first);
  dump();
  CHECK(files(".changes").front() != first);
  workAndWait();
  checkRebuilt(live());
}

TEST_CASE_FIXTURE(BackedUp, "backups: a listing right after a start waits for the check") {
  workAndWait();
  stopMds();
  startMds();
  static_cast<sim::SimReactor&>(env->reactor).offloadLatency = 100ms;
  Peer copier(world, "copier", {schema::Hello::Role::ADMIN, {}, 0});
  const Got got = copier.call([](auto r) { r.initDump().setList(true); });
  REQUIRE(got.code() == Errc::kOk);
  CHECK(std::string(got.reply().getDump().getProblem().cStr()) == "");
}

}  // namespace cairn::mds::test
