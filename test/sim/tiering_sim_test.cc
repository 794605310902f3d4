// Moves between pools lose no write, change no snapshot, leak no chunk and respect the marks.
#include <fcntl.h>

#include "test/sim/failures.h"
#include "test/sim/seeds.h"
#include "test/sim/tiering.h"

namespace cairn::sim::test {
namespace {

// Two SSDs and three HDDs, a pool on each class, and files of 256 KiB.
struct Tiers {
  static constexpr uint32_t kBytes = 256 * kKiB;
  SimCluster c{1, {.osds = 5, .replicas = 2, .storeBytes = 16 * kMiB, .ssds = 2}};
  TierAdmin admin{c};
  PoolId fast = admin.makePool("fast", false, schema::DeviceClass::SSD);
  PoolId slow = admin.makePool("slow", true, schema::DeviceClass::HDD);
  tiering::Rule rule{{{fast}, {slow, 1h, true}}};
  int files = 0;
  int moverSteps = 0;  // runMover() counts one for the file, and one before each batch

  Tiers() {
    c.mount(0);
    admin.setRule(kRootInode, rule);
  }
  template <class T>
  T must(Task<Result<T>> task) {
    return succeeded(c.clientNode(0), std::move(task));
  }
  // Writes durably. Without `commit`, uses fdatasync and leaves the file open.
  void write(InodeId ino, char byte, bool commit = true, uint64_t offset = 0) {
    auto opened = must(c.fs(0).open(ino, O_WRONLY | O_DIRECT));
    Buffer data = c.clientEnv(0).buffers.get(kBytes);
    std::ranges::fill(data.bytes(), byte);
    must(c.fs(0).write(opened.handle, offset, std::move(data)));
    must(commit ? c.fs(0).fsync(opened.handle) : c.fs(0).fdatasync(opened.handle));
    if (commit) c.world.await(c.clientNode(0), c.fs(0).release(opened.handle));
  }
  InodeId make(char byte = 'a') {
    const InodeId ino =
        must(c.fs(0).mknod(kRootInode, std::to_string(files++), S_IFREG | 0644, 0, {})).ino;
    write(ino, byte);
    return ino;
  }
  // The last byte.
  char read(InodeId ino) {
    auto opened = must(c.fs(0).open(ino, O_RDONLY | O_DIRECT));
    const auto parts = must(c.fs(0).read(opened.handle, kBytes - 1, 1));
    c.world.await(c.clientNode(0), c.fs(0).release(opened.handle));
    return static_cast<char>(parts.at(0).data()[0]);
  }
  PoolId poolOf(InodeId ino) { return c.metadata().chunks(ino, 0, 1)->at(0).pool; }
  InodeId snapshots() { return must(c.fs(0).lookup(kRootInode, ".snap")).ino; }
  // Takes a snapshot and returns the first file in it.
  InodeId snapshot(const char* name) {
    return must(c.fs(0).lookup(must(c.fs(0).mkdir(snapshots(), name, 0755, {})).ino, "0")).ino;
  }
  // Moves the file to the slow pool as `cairn tier run` does. The mover stands still during
  // `meanwhile`, which is called as soon as `due` is true.
  Result<void> runMover(InodeId ino, const std::function<bool()>& due,
                        const std::function<void()>& meanwhile) {
    Event stop(admin.env.reactor);
    tiering::Move move{.file = {}, .to = {slow}};
    tiering::Walker walker(admin.link, stop);
    succeeded(admin.node, walker.walkFiles({ino, "", {}}, [&](auto& file) { move.file = file; }));
    std::optional<Result<void>> outcome;
    tiering::Mover mover(admin.link, stop,
                         {.sharePercent = 100,
                          .wanted = [this] { return ++moverSteps != 0; },
                          .done = [&](auto&, auto& result) { outcome = result; }});
    admin.node.spawn(mover.run({&move, 1}));
    CHECK(c.world.runUntil(due, 10s));
    c.world.pause(admin.node);
    meanwhile();
    c.world.resume(admin.node);
    REQUIRE(c.world.runUntil([&] { return outcome.has_value(); }, 60s));
    c.world.run(1s);  // run() returns
    return *outcome;
  }
  void checkAtRest() {
    c.unmount(0);
    c.world.run(1s);
    checkDrained(c);
    checkState(c);
    checkReplicas(c, Equality::kBelowSize);
  }
};

// Pins everything to one pool after the other while `load` works and daemons fail.
void moveToAndFro(Load& load, const std::function<void()>& begin) {
  SimCluster& c = load.cluster;
  TierAdmin admin(c);
  const PoolId pools[] = {admin.makePool("copies", false), admin.makePool("shards", true)};
  std::optional<SimTierd> one(std::in_place, c), other(std::in_place, c);
  begin();
  for (size_t turn = 0; !load.over(); ++turn) {
    (void)admin.pin(kRootInode, pools[turn % 2]);
    load.go(upTo(c.world, 3s));
    if (c.world.chance(0.3)) other.emplace(c);
    if (c.world.chance(0.5)) c.world.chance(0.5) ? killDaemon(load) : disturb(load, 2s);
  }
  load.finish();
  c.waitForService();
  other.reset();
  CHECK(c.world.runUntil([&] { return one->movedBytes("copies") + one->movedBytes("shards") != 0; },
                         30s));
  one.reset();
  c.world.run(2s);
}

}  // namespace

// A mount of the first release syncs an overwrite without any commit.
TEST_CASE_FIXTURE(Tiers, "tiering: a write lease spoils the copy, even without a commit") {
  const InodeId file = make('a');
  const uint64_t move = admin.copy(file, slow), version = c.metadata().inode(file)->dataVersion;
  must(c.fs(0).write(must(c.fs(0).open(file, O_WRONLY)).handle, 0, c.clientEnv(0).buffers.get(1)));
  c.killMount(0);
  c.mount(0);
  CHECK(read(file) == 'a');
  REQUIRE(c.metadata().inode(file)->dataVersion == version);
  CHECK(admin.finish(move) == Errc::kLeaseLost);
}

TEST_CASE_FIXTURE(Tiers, "tiering: a synced write during the copy outlives its mount") {
  const InodeId file = make('a');
  const uint64_t move = admin.copy(file, slow);
  write(file, 'b', false);
  c.killMount(0);
  c.mount(0);
  CHECK(read(file) == 'b');
  CHECK(admin.finish(move) == Errc::kLeaseLost);
  CHECK(admin.finish(admin.copy(file, slow)) == Errc::kOk);
  CHECK(poolOf(file) == slow);
  CHECK(read(file) == 'b');
  checkAtRest();
}

TEST_CASE_FIXTURE(Tiers, "tiering: a lent chunk is not leaked, and a restart of the MDS frees it") {
  const InodeId file = make();
  const uint64_t move = admin.copy(file, slow);
  const auto repair = [&](schema::MdsRequest::Builder request) {
    auto suspect = request.initRemoveLeaked(1)[0];
    suspect.setChunk(move);  // a move has the id of its first copy
    suspect.setPool(slow.value);
  };
  const InMessage reply = succeeded(admin.node, admin.link.askMds(repair));
  CHECK(reply.body<schema::MdsReply>().getLeaked().size() == 0);
  checkState(c);
  c.world.kill(c.mdsNode());
  c.endMds();
  c.startDaemons();
  CHECK(admin.finish(move) == Errc::kBusyTryLater);
  CHECK(poolOf(file) == fast);
  checkAtRest();
}

TEST_CASE_FIXTURE(Tiers, "tiering: a command repeats a move that the MDS has ended") {
  const InodeId file = make('a');
  const auto begun = [&] { return !c.metadata().tiering().lent()->empty(); };
  CHECK(runMover(file, begun, [&] { c.world.run(62s); }).has_value());
  CHECK(poolOf(file) == slow);
  CHECK(read(file) == 'a');
  checkAtRest();
}

TEST_CASE_FIXTURE(Tiers, "tiering: a write does not hide the damage that a move has found") {
  const InodeId file = make('a');
  c.world.run(5s);  // after a commit, a restart does not compare the copies
  for (size_t ssd : {0, 1}) c.rot(ssd);
  write(file, 'a', true, kChunkSize);
  int steps = 0;
  SUBCASE("after the batch of both chunks") {
    steps = 3;
  }
  SUBCASE("after the damaged chunk alone") {
    steps = 4;
  }
  const auto due = [&] { return moverSteps >= steps; };
  const auto outcome = runMover(file, due, [&] { write(file, 'b', true, kChunkSize); });
  REQUIRE_FALSE(outcome.has_value());
  CHECK(outcome.error().code == Errc::kCorrupt);
}

TEST_CASE_FIXTURE(Tiers, "tiering: a mount that stands still keeps its session") {
  const uint64_t move = admin.copy(make(), slow);
  c.world.pause(c.clientNode(0));
  c.world.run(6s);  // over half of its lease
  CHECK(admin.finish(move) == Errc::kBusy);
  c.world.resume(c.clientNode(0));
  CHECK(c.metadata().fenceEpoch() == MapEpoch());
  checkAtRest();
}

TEST_CASE_FIXTURE(Tiers, "tiering: snapshots follow a chunk and keep it") {
  const InodeId file = make('a'), before = snapshot("before");
  CHECK(read(before) == 'a');
  const uint64_t move = admin.copy(file, slow);
  const InodeId during = snapshot("during");
  REQUIRE(admin.finish(move) == Errc::kOk);
  REQUIRE(admin.finish(admin.copy(file, fast)) == Errc::kOk);
  SUBCASE("when the file is written") {
    write(file, 'b');
    CHECK(read(file) == 'b');
  }
  SUBCASE("when the file is removed") {
    REQUIRE(admin.pin(file, fast));  // the pin goes with it
    must(c.fs(0).unlink(kRootInode, "0"));
  }
  CHECK(read(during) == 'a');
  must(c.fs(0).rmdir(snapshots(), "during"));
  c.world.run(3s);
  CHECK(read(before) == 'a');
  must(c.fs(0).rmdir(snapshots(), "before"));
  checkAtRest();
}

TEST_CASE_FIXTURE(Tiers, "tiering: a full pool overflows, and drains to its low mark") {
  rule.overflow = true;
  admin.setRule(kRootInode, rule);
  std::vector<InodeId> all{make()};
  for (; poolOf(all.back()) == fast; c.world.run(400ms)) all.push_back(make());
  REQUIRE(admin.pin(all[0], fast));
  const double full = admin.percent(fast);
  rule.highPercent = static_cast<uint8_t>(full * 0.8);
  rule.lowPercent = static_cast<uint8_t>(full * 0.5);
  admin.setRule(kRootInode, rule);
  SimTierd one(c), other(c);
  c.world.run(12s);
  CHECK(admin.percent(fast) <= rule.lowPercent);
  CHECK(admin.percent(fast) > rule.lowPercent - 10);
  CHECK(poolOf(all[0]) == fast);
  CHECK(poolOf(all[1]) == slow);
  CHECK(poolOf(all[all.size() - 2]) == fast);
  CHECK(one.movedBytes("fast") + other.movedBytes("fast") == 0);
}

TEST_CASE_FIXTURE(Tiers, "tiering: overflow uses the last room of every stage") {
  rule.overflow = true;
  admin.setRule(kRootInode, rule);
  for (; std::min(admin.percent(fast), admin.percent(slow)) <= 92; c.world.run(400ms)) make();
}

// A chunk "near" a chunk of another pool would be in an arbitrary group, even in a full one.
TEST_CASE_FIXTURE(Tiers, "tiering: a copy into another pool keeps the group that the MDS chose") {
  const InodeId source = make('a');
  SUBCASE("the source has moved") {
    REQUIRE(admin.finish(admin.copy(source, slow)) == Errc::kOk);
  }
  SUBCASE("the copy overflows") {
    rule.overflow = true;
    admin.setRule(kRootInode, rule);
    while (poolOf(make()) == fast) c.world.run(400ms);
  }
  const auto in = must(c.fs(0).open(source, O_RDONLY)).handle;
  for (const char* name : {"a", "b", "c", "d"}) {
    const auto out = must(c.fs(0).create(kRootInode, name, 0644, {}, O_RDWR | O_CREAT | O_DIRECT));
    const auto chosen = c.metadata().chunks(out.attr.ino, 0, 1)->at(0);
    REQUIRE(chosen.pool != poolOf(source));
    CHECK(must(c.fs(0).copyRange(in, 0, out.handle, 0, kBytes)) == kBytes);
    CHECK(c.metadata().chunks(out.attr.ino, 0, 1)->at(0).id == chosen.id);
    CHECK(read(out.attr.ino) == 'a');
  }
}

TEST_CASE_FIXTURE(Tiers, "tiering: a copy that overflows shares the blocks of a source there") {
  rule.overflow = true;
  admin.setRule(kRootInode, rule);
  InodeId source;
  while (poolOf(source = make('a')) == fast) c.world.run(400ms);
  const auto in = must(c.fs(0).open(source, O_RDONLY)).handle;
  const Pool pool = *c.metadata().map().pool(slow);
  const auto groupOf = [&](InodeId file) {
    return pool.pgOf(c.metadata().chunks(file, 0, 1)->at(0).id);
  };
  for (const char* name : {"a", "b", "c", "d"}) {
    const auto out = must(c.fs(0).create(kRootInode, name, 0644, {}, O_RDWR | O_CREAT | O_DIRECT));
    CHECK(must(c.fs(0).copyRange(in, 0, out.handle, 0, kBytes)) == kBytes);
    CHECK(groupOf(out.attr.ino) == groupOf(source));
  }
}

TEST_CASE_FIXTURE(Tiers, "tiering: a full target is left alone and named") {
  admin.setRule(kRootInode, {{{slow}}});
  while (files * kBytes < c.osd(0).store().space().totalBytes) make();
  REQUIRE(admin.pin(kRootInode, fast));
  SimTierd tierd(c);
  c.world.run(12s);
  CHECK(admin.percent(fast) > 80);
  CHECK(admin.percent(fast) <= tiering::kFullPercent);
  CHECK(admin.problems().contains("pool fast is full"));
}

TEST_CASE("tiering: blocks stay linearizable while they move and daemons fail") {
  forSeeds(1, [](uint64_t seed) {
    BlocksRun run(seed, {.osds = 4, .clients = 3}, {.direct = seed % 2 == 0});
    moveToAndFro(run, [&] { run.begin(100); });
    run.check(Equality::kBelowSize);
  });
}

TEST_CASE("tiering: every result is that of a local filesystem while files move") {
  forSeeds(1, [](uint64_t seed) {
    Run run(seed, {.osds = 4});
    moveToAndFro(run, [&] { run.begin(100); });
    run.check(Equality::kBelowSize);
  });
}

}  // namespace cairn::sim::test
