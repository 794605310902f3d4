// A guest's disk on a mount with the option `relock` (common/schema/LOCKS.md).
#include <fcntl.h>

#include <algorithm>
#include <array>

#include "test/sim/batch_run.h"
#include "test/sim/seeds.h"

namespace cairn::sim::test {
namespace {

// Mount 0 has locked the file "disk" as QEMU does.
class GuestRun : public BatchRun {
 public:
  static constexpr uint32_t kSectorBytes = 6144;
  using Open = std::shared_ptr<client::Handle>;

  explicit GuestRun(uint64_t seed, std::optional<StripedPool> striped = {})
      : BatchRun(seed,
                 {.osds = 3, .replicas = 2, .clients = 3, .striped = striped, .relocks = true}) {
    must({{PathStep::kWrite, "disk", "x"}, {PathStep::kSync}});
    file = value(0, statPath(cluster.fs(0), top, "disk")).ino;
    guest = open(0);
    REQUIRE(lock(0, guest, LockType::kRead));
    REQUIRE(result(0, write(0, guest, 0, 0)));
  }

  Open open(size_t m, int flags = O_RDWR | O_DIRECT) {
    return value(m, cluster.fs(m).open(file, flags)).handle;
  }
  Result<void> lock(size_t m, const Open& h, LockType type, uint64_t last = 101) {
    return result(m, cluster.fs(m).lock(h, {LockSpace::kRange, 1, {100, last, type}}, nullptr));
  }
  Task<Result<void>> write(size_t m, Open h, size_t sector, uint8_t fill) {
    Buffer data = cluster.clientEnv(m).buffers.get(kSectorBytes);
    std::ranges::fill(data.bytes(), fill);
    return cluster.fs(m).write(std::move(h), offsetOf(sector), std::move(data), {});
  }
  Task<Result<void>> expect(size_t m, Open h, size_t sector, uint8_t fill) {
    const auto parts = co_await cluster.fs(m).read(h, offsetOf(sector), kSectorBytes, {});
    CO_TRY(parts);
    std::string text;
    for (const Buffer& part : *parts) text += mds::asText(part.bytes());
    text.resize(kSectorBytes);
    if (text != std::string(kSectorBytes, static_cast<char>(fill)))
      co_return fail(Errc::kCorrupt, "wrong sector " + std::to_string(sector));
    co_return Result<void>{};
  }
  // Cuts mount 0 off. An open(2) on another mount then ends its session.
  void cutOff() {
    cluster.world.network().partition({SimCluster::clientHost(0)}, cluster.daemonHosts());
    cluster.world.await(cluster.clientNode(1), cluster.fs(1).release(open(1, O_RDONLY)));
  }
  void heal() { cluster.world.network().healAll(); }

  // Uses every fourth sector, from `first` on. The file grows meanwhile.
  Task<void> work(size_t first) {
    SimWorld& world = cluster.world;
    for (size_t end = 1; !ends && wrong.empty(); ++steps) {
      co_await sleepFor(cluster.clientEnv(0).reactor, upTo(world, 40ms));
      if (end < fills.size() / 4 && world.chance(0.1)) ++end;
      const auto done = co_await step(first + 4 * world.random().below(end));
      if (!done) wrong = done.error().text();
    }
    ++ended;
  }

  InodeId file;
  Open guest;
  std::array<uint8_t, 64> fills{};
  size_t steps = 0, ended = 0;
  bool ends = false;
  std::string wrong;

 private:
  static uint64_t offsetOf(size_t sector) {
    return sector / 8 * kChunkSize + sector % 8 * kSectorBytes;
  }
  Task<Result<void>> step(size_t sector) {
    SimWorld& world = cluster.world;
    if (world.chance(0.3)) return expect(0, guest, sector, fills[sector]);
    if (world.chance(0.2)) return cluster.fs(0).fsync(guest);
    if (world.chance(0.9)) return write(0, guest, sector, ++fills[sector]);
    fills[sector] = 0;
    return cluster.fs(0).fallocate(guest, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                   offsetOf(sector), kSectorBytes, false);
  }
};

}  // namespace

TEST_CASE("relock: a busy guest outlives its sessions without an error or a lost write") {
  forSeeds(4, [](uint64_t seed) {
    GuestRun run(seed,
                 seed % 2 == 0 ? std::optional(StripedPool{2, 1, 16 * kKiB, 2}) : std::nullopt);
    SimWorld& world = run.cluster.world;
    for (size_t first = 0; first < 4; ++first) run.cluster.clientNode(0).spawn(run.work(first));
    const auto progress = [&](size_t more) {
      const size_t goal = run.steps + more;
      REQUIRE(world.runUntil([&] { return run.steps >= goal || !run.wrong.empty(); }, 60s));
      REQUIRE(run.wrong == "");
    };
    for (int round = 0; round < 5; ++round) {
      progress(30);
      if (world.chance(0.5))
        REQUIRE(run.take(2, {PathStep::kMkdir, ".snap/" + std::to_string(round)}) == Errc::kOk);
      // A commit may then take effect without its reply.
      if (world.chance(0.5))
        world.network().cutOneWay(SimCluster::mdsHost(), SimCluster::clientHost(0));
      world.run(upTo(world, 200ms));
      run.cutOff();
      if (world.chance(0.3)) killDaemon(run);
      run.heal();
    }
    progress(30);
    run.ends = true;
    REQUIRE(world.runUntil([&] { return run.ended == 4; }, 60s));
    CHECK(run.lostSessions > 0);
    const auto other = run.open(1);
    CHECK_FALSE(run.lock(1, other, LockType::kWrite));
    for (size_t s = 0; s < run.fills.size(); ++s)
      CHECK(run.result(1, run.expect(1, other, s, run.fills[s])));
  });
}

TEST_CASE("relock: a guest stops if its disk was not left alone") {
  GuestRun run(1);
  GuestRun::Open other;
  uint8_t fill = 0;
  SUBCASE("another mount has written") {
    run.cutOff();
    other = run.open(1, O_RDWR);
    REQUIRE(run.result(1, run.write(1, other, 0, fill = 7)));
  }
  SUBCASE("another mount has appended, and died before its commit") {
    run.cutOff();
    {
      run.cluster.fs(2).onSessionLost = nullptr;
      const auto doomed = run.open(2, O_WRONLY);
      REQUIRE(run.result(2, run.write(2, doomed, 1, 7)));
      run.cluster.world.network().cut(SimCluster::clientHost(2), SimCluster::mdsHost());
      run.cluster.world.run(10s);
    }
    other = run.open(1);
  }
  SUBCASE("another guest has started, but not yet written") {
    run.cutOff();
    REQUIRE(run.lock(1, other = run.open(1), LockType::kRead));
  }
  SUBCASE("the file has lost its name") {
    run.cutOff();
    other = run.open(1);
    REQUIRE(run.take(1, {PathStep::kUnlink, "disk"}) == Errc::kOk);
  }
  SUBCASE("a buffered write is lost") {
    const auto buffered = run.open(0, O_WRONLY);
    REQUIRE(run.result(0, run.write(0, buffered, 1, 7)));
    run.cutOff();
    other = run.open(1);
    run.heal();
    CHECK_FALSE(run.result(0, run.cluster.fs(0).fsync(buffered)));
  }
  run.heal();
  for (int i = 0; i < 2; ++i) CHECK_FALSE(run.result(0, run.write(0, run.guest, 0, 9)));
  CHECK(run.lostSessions == 1);
  CHECK(run.result(1, run.expect(1, other, 0, fill)));
  CHECK(run.lock(1, other, LockType::kWrite));
}

TEST_CASE("relock: a reader goes on beside other readers, but not beside a writer") {
  GuestRun run(1);
  run.cluster.world.await(run.cluster.clientNode(0), run.cluster.fs(0).release(run.guest));
  run.guest = run.open(0, O_RDONLY | O_DIRECT);
  REQUIRE(run.lock(0, run.guest, LockType::kRead, 100));
  for (const uint64_t last : {100, 101}) {
    run.cutOff();
    run.cluster.world.run(11min);
    REQUIRE(run.lock(1, run.open(1), LockType::kRead, last));
    run.heal();
    CHECK(run.result(0, run.expect(0, run.guest, 0, 0)).has_value() == (last == 100));
  }
  CHECK(run.lostSessions == 2);
}

}  // namespace cairn::sim::test
