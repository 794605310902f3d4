// A whole MDS and a client in the simulator: the trail equals the changes that survive.
#include "mds/audit/auditor.h"

#include <doctest/doctest.h>

#include "client/core/filesystem.h"
#include "common/audit/verifier.h"
#include "common/sim/sim_world.h"
#include "leveldb/env.h"
#include "mds/server/mds.h"

namespace cairn::mds {
namespace {

class AuditedWorld {
 public:
  explicit AuditedWorld(uint64_t seed)
      : world(seed), client_(world.addNode("client")), clientEnv_(client_.env()) {
    options.directory = "mds";
    options.cluster = {1, 2};
    options.create = true;
    options.logBytes = 8 * kMiB;
    options.listen = {"mds", 7000};
    options.server.reserve = 0;
    options.server.audit = {.on = true, .spaceBytes = 64 * kKiB, .sealInterval = 1s};
    start();
    options.create = false;
    fs_ = done(client_, client::Filesystem::mount(clientEnv_, {.mds = {options.listen}}, {}));
  }
  ~AuditedWorld() {
    world.await(client_, fs_->abandon());
    end();
  }

  void start() {
    node = &world.addNode("mds", {.wallOffset = clockAhead});
    mds = done(*node, Mds::start(env_.emplace(node->env()), options));
  }
  void end() {
    if (auto seal = audit::Seal::decode(mds->server().auditor().publishedSeal()))
      published_.push_back(*seal);
    CHECK(world.await(*node, mds->stop()));
    mds.reset();
    world.kill(*node);
  }
  // Restarts the MDS with that clock, and makes some records. Returns the first that is kept.
  uint64_t liveAt(Duration ahead) {
    end();
    clockAhead = ahead;
    start();
    doWork(2);
    return checkFiles().first;
  }
  auto beginWork(int count) { return client_.start(work(count)); }
  void doWork(int count) { done(client_, work(count)); }
  sim::SimNode& clientNode() { return client_; }
  sim::SimVolume& volume() { return world.machine("mds").kv; }

  void checkRecords() {
    AuditSearch search{.query = {.ops = {"mkdir"}}, .oldestFirst = true, .next = 1};
    while (!done(*node, mds->server().auditor().search(search))) REQUIRE_FALSE(search.full());
    const auto records = audit::decodeRun(search.found).value();
    REQUIRE(records.size() == mds->state().inode(kRootInode)->size);
    for (size_t i = 0; i < records.size(); ++i) REQUIRE(records[i].path == "/" + std::to_string(i));
  }

  audit::Verdict verify() {
    done(*node, mds->server().auditor().sealAll());
    audit::Verifier verifier;
    for (const audit::Seal& seal : published_) verifier.expect("an OSD", seal.number, seal.name());
    for (const std::string& path : volume().list())
      if (auto first = audit::firstInFile(path.substr(path.rfind('/') + 1)))
        verifier.addFile(*first, volume().find(path)->bytes);
    return verifier.finish();
  }
  audit::Verdict checkFiles() {
    audit::Verdict verdict = verify();
    for (const std::string& problem : verdict.problems) FAIL_CHECK(problem);
    CHECK(verdict.last == mds->state().trail().last());
    return verdict;
  }

  sim::SimWorld world;
  MdsOptions options;
  Duration clockAhead{};
  sim::SimNode* node = nullptr;
  std::unique_ptr<Mds> mds;

 private:
  template <class T>
  T done(sim::SimNode& on, Task<Result<T>> task) {
    auto result = world.await(on, std::move(task));
    REQUIRE(result.has_value());
    REQUIRE_MESSAGE(result->has_value(), result->error().text());
    if constexpr (!std::is_void_v<T>) return std::move(**result);
  }
  Task<Result<void>> work(int count) {
    for (; count > 0; --count) {
      CO_TRY(co_await fs_->mkdir(kRootInode, std::to_string(made_++), 0755, {}));
      co_await sleepFor(clientEnv_.reactor, world.random().below(400) * 1ms);
    }
    co_return Result<void>{};
  }

  sim::SimNode& client_;
  Env clientEnv_;
  std::optional<Env> env_;
  std::unique_ptr<client::Filesystem> fs_;
  std::vector<audit::Seal> published_;
  uint64_t made_ = 0;
};

TEST_CASE("auditor: kills and power cuts at each step leave one record for each change") {
  for (uint64_t step = 1; step <= 40; ++step) {
    CAPTURE(step);
    AuditedWorld w(step);
    for (sim::Crash how : {sim::Crash::kPower, sim::Crash::kProcess, sim::Crash::kPower}) {
      auto work = w.beginWork(15);
      w.world.crashDuringKv(*w.node, step, how);
      w.world.runUntil([&] { return !w.node->alive() || work->has_value(); }, 1min);
      if (w.node->alive()) w.world.crash(*w.node, how);
      w.end();
      w.world.pause(w.clientNode());
      w.start();
      w.checkRecords();
      w.world.resume(w.clientNode());
      REQUIRE(w.world.runUntil([&] { return work->has_value(); }, 1min));
      REQUIRE((*work)->has_value());
    }
    w.checkRecords();
    w.checkFiles();
  }
}

TEST_CASE("auditor: records wait in the database while their file cannot be written") {
  AuditedWorld w(1);
  w.doWork(10);
  w.checkFiles();
  w.end();
  w.options.server.audit.sealInterval = 1min;
  w.start();
  w.doWork(20);
  // Room for the seal in the database, and not for its block.
  w.volume().faults.capacityBytes = w.volume().usedBytes() + 1000;
  REQUIRE(w.world.runUntil([&] { return !w.mds->server().auditor().problems().empty(); }, 2min));
  w.checkRecords();
  w.volume().faults.capacityBytes.reset();
  w.world.run(2s);
  CHECK(w.mds->server().auditor().problems().empty());
  w.checkRecords();
  w.checkFiles();
}

TEST_CASE("auditor: the trail shrinks on a disk that is nearly full") {
  AuditedWorld w(3);
  w.doWork(150);
  REQUIRE(w.checkFiles().first == 1);
  w.end();
  w.options.server.audit.reserveBytes = 12 * kKiB;
  w.start();
  w.volume().faults.capacityBytes = w.volume().usedBytes() + 8 * kKiB;
  CHECK(w.checkFiles().first > 1);
}

TEST_CASE("auditor: files that a full disk has cost are not missing after a restart") {
  AuditedWorld w(3);
  w.doWork(150);
  w.end();
  w.options.server.audit.reserveBytes = 12 * kKiB;
  w.start();
  w.volume().faults.capacityBytes = w.volume().usedBytes();
  const auto sealed = w.world.await(*w.node, w.mds->server().auditor().sealAll()).value();
  REQUIRE((!sealed && sealed.error().code == Errc::kNoSpace));
  w.world.crash(*w.node, sim::Crash::kProcess);
  w.end();
  w.volume().faults.capacityBytes.reset();
  w.start();
  const auto paths = w.volume().list();
  const auto note = std::ranges::find_if(paths, [](auto& p) { return p.ends_with(".first"); });
  REQUIRE(note != paths.end());
  SUBCASE("thanks to a note") {
    CHECK(w.checkFiles().first > 1);
    CHECK(w.volume().find(*note) == nullptr);
  }
  SUBCASE("unless the note is gone") {
    REQUIRE(w.node->env().kv.secretFiles().RemoveFile(*note).ok());
    CHECK(w.verify().problems.at(0).starts_with("missing"));
  }
}

TEST_CASE("auditor: old records expire, after a file has received each of them once") {
  AuditedWorld w(2);
  w.options.server.audit.keep = 10s;
  w.options.server.audit.forward = "mds/audit/copy";
  for (int life = 0; life < 2; ++life) {
    w.end();
    w.start();
    w.doWork(60);
  }
  w.world.run(30s);
  const audit::Verdict verdict = w.checkFiles();
  CHECK(verdict.first > 60);
  CHECK(std::ranges::count(w.volume().find("mds/audit/copy")->bytes, '\n') ==
        static_cast<ptrdiff_t>(verdict.last));
}

constexpr Duration kDay = 24h;

TEST_CASE("auditor: a clock that is years ahead for some hours costs no record") {
  AuditedWorld w(4);
  for (int day : {0, 2, 4}) REQUIRE(w.liveAt(day * kDay) == 1);
  SUBCASE("at two starts") {
    CHECK(w.liveAt(730 * kDay) == 1);
    CHECK(w.liveAt(730 * kDay + 20h) == 1);
  }
  SUBCASE("at each start, until it is corrected") {
    for (Duration at : {4 * kDay, 5 * kDay + 12h}) {
      CHECK(w.liveAt(at + 730 * kDay) == 1);
      w.node->reactor().simClock().setWallOffset(at);
      w.doWork(2);
    }
  }
  SUBCASE("in a server that has trusted its clock") {
    w.options.server.audit.clockTrustedAfter = 10s;
    w.liveAt(4 * kDay);
    w.world.run(15s);
    w.node->reactor().simClock().setWallOffset(730 * kDay);
    w.doWork(2);
    CHECK(w.checkFiles().first == 1);
  }
  CHECK(w.liveAt(6 * kDay) == 1);
}

TEST_CASE("auditor: records expire a day after a long outage") {
  AuditedWorld w(5);
  w.options.server.audit.clockTrustedAfter = 10s;
  w.liveAt(0s);
  const uint64_t last = w.mds->state().trail().last();
  w.liveAt(730 * kDay);
  SUBCASE("in one run") {
    w.world.run(15s);
  }
  SUBCASE("in short runs") {
    w.liveAt(731 * kDay + 1h);
  }
  CHECK(w.checkFiles().first > last);
}

TEST_CASE("auditor: a file with a wrong date neither stops expiry nor hastens it") {
  for (int wrong : {730, 9, -730}) {
    CAPTURE(wrong);
    AuditedWorld w(6);
    w.options.server.audit.keep = 10 * kDay;
    for (int life = 0; life < 10; ++life) w.liveAt(wrong * kDay);  // several files
    for (int day : {0, 2}) CHECK(w.liveAt(day * kDay) == 1);
    const uint64_t last = w.mds->state().trail().last();
    for (int day : {4, 6, 19}) w.liveAt(day * kDay);
    CHECK(w.liveAt(20 * kDay + 1h) > last);
  }
}

TEST_CASE("auditor: a clock that is behind for days costs no earlier record") {
  AuditedWorld w(8);
  w.options.server.audit.keep = 10 * kDay;
  for (int day : {0, -730, -728, -726, -724, 7}) w.liveAt(day * kDay);
  CHECK(w.liveAt(8 * kDay + 1h) == 1);
}

TEST_CASE("auditor: a full trail gets room at once when it is to keep less") {
  AuditedWorld w(7);
  w.doWork(150);
  w.options.server.audit.refuseWhenFull = true;
  w.options.server.audit.spaceBytes = 16 * kKiB;
  w.end();
  w.clockAhead = 5 * kDay;
  w.start();
  REQUIRE(w.checkFiles().first == 1);
  REQUIRE_FALSE(w.mds->server().auditor().problems().empty());
  w.options.server.audit.keep = kDay;
  w.end();
  w.start();
  w.world.run(2s);
  CHECK(w.mds->server().auditor().problems().empty());
  w.doWork(2);
}

}  // namespace
}  // namespace cairn::mds
