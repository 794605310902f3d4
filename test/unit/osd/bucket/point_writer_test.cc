// Recovery points, and stores that are rebuilt from them.
#include <algorithm>

#include "osd/service/held_map.h"
#include "test/unit/osd/store/store_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

struct PointHost : StoreHost {
  explicit PointHost(uint64_t seed = 1, const std::string& keys = "", Duration interval = 10s)
      : StoreHost(seed) {
    diskKeys = keys;
    restart();
    useBucket(interval * (seed % 3 + 1) / 2);
    options.bucket.pointInterval = interval;
    options.bucket.partBytes = 512;
  }
  // Works on a copy of the other host's bucket.
  Result<RebuiltStore> rebuildFrom(const PointHost& other, Uuid uuid) {
    bucket.objects = other.bucket.objects;
    Env env = node->env();
    return world.await(*node, Store::rebuild(env, options, uuid)).value();
  }
  [[nodiscard]] std::vector<std::string> named(std::string_view part) const {
    std::vector<std::string> names;
    for (const auto& [name, bytes] : bucket.objects)
      if (name.contains(part)) names.push_back(name);
    return names;
  }
};

// Changes a store without pauses, while points are taken. Mutation N has the version N.
class PointModel {
 public:
  explicit PointModel(uint64_t seed)
      : random_(seed), host_(std::make_unique<PointHost>(seed, seed % 2 ? "a" : "", kInterval)) {
    host_->createAndOpen();
    uuid_ = host_->store->uuid();
    host_->world.run(1s);
  }

  void step() {
    const uint64_t dice = random_.below(100);
    if (dice < 2) {
      host_->crash(dice == 0 ? sim::Crash::kPower : sim::Crash::kProcess);
      host_->mustOpen();
    } else if (dice < 3) {
      host_->bucket.down = true;
      host_->world.after(random_.below(10) * 1ms,
                         [host = host_.get()] { host->bucket.down = false; });
    } else if (dice < 5) {
      host_->world.run(3s);
      saved_ = states_.size() - 1;
    } else if (dice < 11) {
      rebuildAndCompare(dice == 5);
    } else {
      mutate();
      host_->world.run(random_.below(1000) * 1us);
    }
  }

  void checkNothingLeaks() {
    REQUIRE(host_->remove(range(1, kChunks), states_.size()) == Errc::kOk);
    host_->world.run(5s);
    CHECK(host_->named("/0").empty());
    const auto heads = host_->named("/point-");
    REQUIRE(heads.size() == 1);
    // See FORMAT.md for the size of a head.
    CHECK(host_->bucket.objects[heads[0]].size() == 4140 + 48 * host_->named("/index-").size());
  }

 private:
  static constexpr Duration kInterval = 8ms;
  static constexpr uint32_t kChunks = 6, kBlocks = 64;
  using State = std::map<uint64_t, std::array<uint64_t, kBlocks>>;  // the tags, by chunk

  void mutate() {
    State next = states_.back();
    const uint64_t version = states_.size(), dice = random_.below(10);
    const uint64_t chunk = 1 + random_.below(kChunks), other = chunk % kChunks + 1;
    const auto count = static_cast<uint32_t>(1 + random_.below(30));
    const auto first = static_cast<uint32_t>(random_.below(kBlocks - count));
    if (dice == 0) {
      REQUIRE(host_->remove({chunk}, version) == Errc::kOk);
      next.erase(chunk);
    } else if (dice == 1 && next.contains(other)) {
      REQUIRE(host_->clone(other, 0, chunk, first, count, version) == Errc::kOk);
      std::copy_n(next[other].begin(), count, next[chunk].begin() + first);
    } else if (dice == 2) {
      // The reservation spreads the data over more segments than the spool has slots.
      REQUIRE(host_->allocate(chunk, first, 600, version) == Errc::kOk);
      next.try_emplace(chunk);
    } else {
      const uint64_t tag = version * 100 | kCompressible;
      host_->packing.method = dice == 3 ? Compression::kLz4 : Compression::kNone;
      REQUIRE(host_->write(chunk, first, tag, count, version) == Errc::kOk);
      std::ranges::copy(range(tag, count), next[chunk].begin() + first);
    }
    states_.push_back(std::move(next));
  }

  // With `takeOver`, the test goes on with the rebuilt store.
  void rebuildAndCompare(bool takeOver) {
    auto copy = std::make_unique<PointHost>(random_.next(), host_->diskKeys, kInterval);
    const auto rebuilt = copy->rebuildFrom(*host_, uuid_);
    REQUIRE_MESSAGE(rebuilt, rebuilt.error().text());
    CHECK(rebuilt->missingObjects == 0);
    copy->accepted = takeOver;
    copy->mustOpen();
    const uint64_t version = copy->store->groupState(kGroup)->last.value;
    REQUIRE(version >= std::exchange(saved_, version));
    State expected = states_.at(version);
    for (uint64_t chunk = 1; chunk <= kChunks; ++chunk) {
      CHECK(copy->store->stat(ChunkId(chunk))->has_value() == expected.contains(chunk));
      REQUIRE(std::ranges::equal(copy->tags(chunk, 0, kBlocks), expected[chunk]));
    }
    if (!takeOver) return;
    checkClean(*copy);
    states_.resize(version + 1);
    host_ = std::move(copy);
  }

  SeededRandom random_;
  std::unique_ptr<PointHost> host_;
  Uuid uuid_;
  std::vector<State> states_{1};  // by version
  uint64_t saved_ = 0;            // no rebuild may give an older version
};

// An encrypted store whose point has 300 small chunks, and a host without a store.
struct SavedPoint {
  SavedPoint() {
    first.createAndOpen();
    uuid = first.store->uuid();
    REQUIRE(first.store->putNote("name", "words for nobody else"));
    for (uint64_t i = 1; i <= 300; ++i) REQUIRE(first.write(i, 0, i, 1, i) == Errc::kOk);
    first.world.run(1min);
  }
  Result<RebuiltStore> rebuild() { return second.rebuildFrom(first, uuid); }
  std::string refusal() {
    const auto rebuilt = rebuild();
    return rebuilt ? "" : rebuilt.error().message;
  }

  PointHost first{1, "a"}, second{2, "a"};
  Uuid uuid;
};

}  // namespace

TEST_CASE("point: a rebuild at any moment gives one earlier state, and no object leaks") {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    PointModel model(seed);
    for (int i = 0; i < 400; ++i) model.step();
    model.checkNothingLeaks();
  }
}

TEST_CASE_FIXTURE(SavedPoint, "point: only changed parts are uploaded, also at a stop") {
  REQUIRE(first.named("/index-").size() > 40);
  first.bucket.puts = 0;
  first.world.run(10min);
  CHECK(first.bucket.puts == 0);
  first.reopen();
  first.world.run(1s);
  REQUIRE(first.write(150, 1, 7, 1, 301) == Errc::kOk);
  first.stop();
  CHECK(first.bucket.puts < 12);
  REQUIRE(rebuild());
  second.mustOpen();
  CHECK(second.tags(150, 1, 1) == range(7, 1));
}

TEST_CASE_FIXTURE(SavedPoint, "point: it keeps logged data that is overwritten meanwhile") {
  first.accepted = false;
  first.reopen();
  uint64_t version = 300;
  const auto overwrite = [&](uint64_t chunk) {
    ++version;
    REQUIRE(first.write(chunk, 0, version, 1, version) == Errc::kOk);
  };
  // Scattered blocks take many writes to the spool, and chunk 300 comes last.
  for (uint64_t chunk = 2; chunk <= 300; chunk += 2) overwrite(chunk);
  first.store->accepted();
  for (int i = 0; i < 100; ++i) overwrite(300);
  first.world.run(1s);
  REQUIRE(rebuild());
  second.mustOpen();
  CHECK(second.tags(300, 0, 1) == range(second.store->groupState(kGroup)->last.value, 1));
}

TEST_CASE_FIXTURE(SavedPoint, "point: it is encrypted, and follows a change of the disk key") {
  for (const auto& [name, bytes] : first.bucket.objects) CHECK(!bytes.contains("nobody"));
  second.diskKeys = "b";
  second.restart();
  CHECK(refusal().contains("key"));
  first.diskKeys = "ba";
  first.reopen();
  first.world.run(1s);
  CHECK(rebuild());
}

TEST_CASE_FIXTURE(SavedPoint, "point: a rebuild names a bad object, and leaves nothing behind") {
  const std::string part = first.named("/index-").back();
  for (const std::string& name : {part, first.named("/point-").back()}) {
    first.bucket.objects[name].back() ^= 1;
    CHECK(refusal().contains(name + " is damaged"));
    first.bucket.objects[name].back() ^= 1;
  }
  first.bucket.objects.erase(part);
  CHECK(refusal().contains(part + " is missing"));
  first.reopen();
  first.stop();  // the next point replaces the part
  first.bucket.objects.erase(first.named("/0").back());
  CHECK(rebuild().value().missingObjects == 1);
  CHECK(refusal().contains("holds a store"));
}

TEST_CASE_FIXTURE(SavedPoint, "point: the copy that saves a point first shuts out the other") {
  REQUIRE(rebuild());
  second.accepted = false;
  second.mustOpen();
  second.world.run(1min);
  CHECK((second.bucket.objects == first.bucket.objects));
  PointHost *winner = &first, *loser = &second;
  SUBCASE("the original") {}
  SUBCASE("the rebuilt one") {
    std::swap(winner, loser);
  }
  const auto change = [](PointHost& host, size_t chunks) {
    REQUIRE(host.remove(range(1, chunks), 301) == Errc::kOk);
    host.store->accepted();
    host.world.run(1min);
  };
  change(*winner, 1);
  loser->bucket.objects = winner->bucket.objects;
  change(*loser, 300);
  CHECK(!loser->store->alive());
  loser->crash(sim::Crash::kPower);
  CHECK(loser->open() == Errc::kInvalid);
  CHECK(loser->error.message.contains("outdated"));
  CHECK((loser->bucket.objects == winner->bucket.objects));
}

TEST_CASE_FIXTURE(SavedPoint, "point: an old copy of the bucket is refused") {
  auto objects = first.bucket.objects;
  REQUIRE(first.write(400, 0, 9, 1, 301) == Errc::kOk);
  first.world.run(1min);
  first.crash(sim::Crash::kPower);
  std::swap(objects, first.bucket.objects);
  CHECK(first.open() == Errc::kInvalid);
  CHECK(first.error.message.contains("old copy"));
  first.bucket.objects = objects;
  first.mustOpen();
  CHECK(first.tags(400, 0, 1) == range(9, 1));
}

TEST_CASE_FIXTURE(SavedPoint, "point: a rebuilt store registers as an old copy, but only once") {
  ClusterMap map;
  // Returns the runs that the store names when it registers.
  const auto join = [&](PointHost& host, uint64_t incarnation) {
    HeldMap held(*host.store);
    const auto runs = host.world.await(*host.node, held.recordRun(incarnation)).value();
    ++map.epoch.value;
    map.osds[host.store->osdId()].incarnation = incarnation;
    REQUIRE(host.world.await(*host.node, held.keep(map)).value());
    return runs.value();
  };
  join(first, 7);
  first.reopen();
  first.stop();
  REQUIRE(rebuild());
  second.mustOpen();
  CHECK(join(second, 8) == range(8, 1));
  CHECK(join(second, 9) == range(8, 2));
}

TEST_CASE_FIXTURE(SavedPoint, "point: without points, space is freed without an upload") {
  first.options.bucket.pointInterval.reset();
  first.reopen();
  first.bucket.puts = 0;
  REQUIRE(first.remove(range(1, 300), 301) == Errc::kOk);
  first.world.run(1min);
  CHECK(first.named("/0").empty());
  CHECK(first.bucket.puts == 0);
  CHECK(rebuild().value().missingObjects != 0);
}

TEST_CASE_FIXTURE(SavedPoint, "point: an outage makes it overdue") {
  const auto onTime = [&] {
    return first.node->env().metrics.render().contains("point_overdue_seconds 0\n");
  };
  first.bucket.down = true;
  REQUIRE(first.remove({1}, 301) == Errc::kOk);
  first.world.run(1min);
  CHECK(!onTime());
  first.bucket.down = false;
  first.world.run(1min);
  CHECK(onTime());
}

TEST_CASE_FIXTURE(SavedPoint, "point: a request is pending until a rebuild has its record") {
  first.options.bucket.pointInterval = 1h;
  first.reopen();
  first.world.run(4ms);  // the first point is under way, and will lack the write
  REQUIRE(first.write(400, 0, 7, 20, 400) == Errc::kOk);
  const auto request = [&] { return first.store->requestPoint(first.store->logged()); };
  SUBCASE("with a working bucket") {}
  SUBCASE("after an outage") {
    first.bucket.down = true;
    CHECK_FALSE(first.world.runUntil([&] { return request() != true; }, 2s));
    REQUIRE(first.world.runUntil([&] { return !request(); }, 5s));
    CHECK(request().error().message.contains("the service is down"));
    first.bucket.down = false;
  }
  REQUIRE(first.world.runUntil([&] { return request() == false; }, 10s));
  REQUIRE(rebuild());
  second.mustOpen();
  CHECK(second.tags(400, 0, 20) == range(7, 20));
}

TEST_CASE("point: a request fails if uploads are refused and the spool is full") {
  PointHost host(1, "", 1h);
  host.createAndOpen();
  host.world.run(1s);
  host.bucket.refusesPuts = true;
  for (uint64_t i = 1; i <= 8; ++i) REQUIRE(host.write(i, 0, 1000 * i, 256, i) == Errc::kOk);
  REQUIRE(host.write(9, 0, 7, 1, 9) == Errc::kOk);  // in the log, without room in the spool
  const auto request = [&] { return host.store->requestPoint(host.store->logged()); };
  REQUIRE(host.world.runUntil([&] { return !request(); }, 10s));
  CHECK(request().error().message.contains("quota"));
  host.bucket.refusesPuts = false;
  CHECK(host.world.runUntil([&] { return request() == false; }, 10s));
}

TEST_CASE("point: a store without points lets no request wait") {
  StoreHost host(1);
  host.useBucket(1s);
  host.createAndOpen();
  REQUIRE(host.write(1, 0, 1, 1, 1) == Errc::kOk);
  CHECK(host.store->requestPoint(host.store->logged()) == false);
}
