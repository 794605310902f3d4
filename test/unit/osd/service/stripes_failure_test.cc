// Erasure-coded groups whose members die, return, are lost or get another shard.
#include <algorithm>
#include <cstring>

#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/stripes_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

TEST_CASE("stripes: reads and writes go on with as many gone as there is parity") {
  for (const auto& [a, b] : {std::pair{1, 2}, {5, 6}, {1, 6}, {2, 4}}) {
    CAPTURE(a);
    CAPTURE(b);
    TestCluster c(kSix);
    Model m(c, 42, 64);
    m.write(0, 64 * kB, 1);
    c.lose(a);
    c.waitForMap();
    m.check();
    m.write(3 * kB, 9 * kB, 2);
    c.lose(b);
    c.waitForMap();
    m.check();
    m.write(9 * kB + 10, 2 * kB, 3);
    m.write(40 * kB, kB, 4);
    m.zero(50 * kB + 1, 10 * kB);
    Model late(c, 43, 8);
    late.write(kB, kB, 5);
    m.check();
    c.restart(a);
    c.restart(b);
    REQUIRE(c.waitForCopies(6));
    m.check();
    late.check();
    c.run(1s);
    checkWords(c, 42, 64);
    checkWords(c, 43, 8);
  }
}

TEST_CASE("stripes: a primary dies in the middle of a write: all of it is there or nothing") {
  // The slots have reached all members but osd.4, or all disks but the primary's.
  for (const bool decided : {false, true}) {
    CAPTURE(decided);
    TestCluster c(kSix);
    Model m(c, 42, 32);
    m.write(0, 32 * kB, 1);
    rest(c);
    if (decided)
      c.disk(1).delay = 100ms;
    else
      c.world.network().cut("osd1", "osd4");
    const auto data = bytesOf(32 * kB, 2);
    auto answer = c.askLater(1, c.writeRequest(42, 0, data));
    auto hasSlot = [&](size_t i) {
      for (const auto& [id, stored] : c.disk(i).chunks)
        if (isStaged(id) && !stored.blocks.empty()) return true;
      return false;
    };
    REQUIRE(c.world.runUntil(
        [&] {
          return hasSlot(2) && hasSlot(3) && hasSlot(5) && hasSlot(6) && hasSlot(4) == decided;
        },
        1s));
    CHECK_FALSE(answer->has_value());
    c.kill(1);
    c.disk(1).delay = 50us;
    c.mds.markDown(OsdId{1});
    c.waitForMap();
    c.world.network().healAll();  // the messages to osd.4 arrive too late
    if (decided) m.bytes = data;
    m.check();
    c.restart(1);
    REQUIRE(c.waitForCopies(6));
    m.check();
    c.run(1s);
    checkWords(c, 42, 8);
  }
}

TEST_CASE("stripes: no request waits for a member that only the primary cannot reach") {
  TestCluster c(kSix);
  REQUIRE(c.write(1, 42, 2 * kB, bytesOf(100, 1)));  // the primary gets no shard of the chunk
  rest(c);
  c.world.network().cut("osd1", "osd4");
  // Repeats the request as a client does, and returns its last result.
  const auto repeat = [&](auto request) {
    for (int left = 3;; --left) {
      c.epoch = c.group().epoch;
      auto done = request();
      if (done || !done.error().retryable() || left == 0) return done;
      c.run(100ms);
    }
  };
  const auto writeTo = [&](uint64_t chunk) {
    OutMessage m = c.writeRequest(chunk, 2 * kB, bytesOf(100, 2));
    m.body<schema::OsdRequest>().setWritten(true);
    return c.ask(1, std::move(m));
  };
  size_t inSync = 5;
  SUBCASE("a write that does not concern the member") {
    CHECK(repeat([&] { return writeTo(42); }));
    inSync = 6;
  }
  SUBCASE("a write to a chunk that is gone") {
    CHECK(repeat([&] { return writeTo(43); }).error().code == Errc::kStale);
  }
  SUBCASE("a clone of a chunk that is gone") {
    CHECK(repeat([&] { return c.clone(1, 43, 0, 44, 0, kB); }).error().code == Errc::kStale);
  }
  SUBCASE("extents") {
    CHECK(repeat([&] {
      OutMessage m = c.request();
      m.body<schema::OsdRequest>().initExtents().setChunk(42);
      return c.ask(1, std::move(m));
    }));
  }
  SUBCASE("a reservation") {
    CHECK(repeat([&] { return c.allocate(1, 42, 0, 8 * kB); }));
  }
  CHECK(c.group().osds.size() == inSync);
  c.world.network().healAll();
  REQUIRE(c.waitForCopies(6));
  checkWords(c, 42, 2);
}

TEST_CASE("stripes: a read excludes no member that the group needs for writes") {
  TestCluster c(kSix);
  c.mds.map.pools[kPool].minSize = 6;
  c.mds.newEpoch();
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 2 * kB, bytesOf(100, 1)));
  rest(c);
  c.world.network().cut("osd1", "osd4");
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initExtents().setChunk(42);
  CHECK(c.ask(1, std::move(m)).error().retryable());
  CHECK(c.group().osds.size() == 6);
}

TEST_CASE("stripes: a rebuild does without a member that only the primary cannot reach") {
  for (const std::string silent : {"osd4", "osd5"}) {  // a data shard, and the only parity
    CAPTURE(silent);
    TestCluster c({.data = 4, .parity = 2, .unit = 2, .minSize = 5});
    Model m(c, 42, 16), removed(c, 43, 8);
    m.write(0, 16 * kB, 1);
    removed.write(0, 8 * kB, 2);
    m.write(0, kB, 3);  // commits the chunks
    rest(c);
    c.lose(6);
    c.waitForMap();
    OutMessage q = c.request();
    q.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 43);
    REQUIRE(c.ask(1, std::move(q), schema::Hello::Role::MDS));
    // Only osd.4 and osd.5 take part in these changes.
    m.write(6 * kB, kB, 4);
    constexpr uint64_t kEnd = 100;
    for (uint64_t chunk = 50; chunk < kEnd; ++chunk) Model(c, chunk, 8).write(6 * kB, kB, 5);
    rest(c);
    for (size_t i = 1; i <= 5; ++i) {  // trims the removal
      c.disk(i).removals.clear();
      for (auto& [id, state] : c.disk(i).groups) state.trimmed = state.committed;
    }
    c.world.network().cut("osd1", silent);
    c.restart(6);
    REQUIRE(c.waitForCopies(6, 10s));  // too short for a timeout per chunk
    c.world.network().healAll();
    checkWords(c, 42, 4);
    checkWords(c, 43, 2);
    for (uint64_t chunk = 50; chunk < kEnd; ++chunk) checkWords(c, chunk, 2);
    m.check();
  }
}

TEST_CASE("stripes: a rebuild waits while the primary reaches too few shards") {
  TestCluster c(kSix);
  c.lose(6);
  c.waitForMap();
  Model(c, 42, 8).write(6 * kB, kB, 1);  // only osd.4 and osd.5 know the chunk
  rest(c);
  for (const char* host : {"osd4", "osd5"}) c.world.network().cut("osd1", host);
  // A read shows the primary that both members are silent.
  CHECK_FALSE(c.read(1, 42, 6 * kB, kB));
  c.restart(6);
  CHECK_FALSE(c.waitForCopies(6, 15s));
  c.world.network().healAll();
  c.world.network().cut("osd1", "osd4");
  REQUIRE(c.waitForCopies(6));
  c.world.network().healAll();
  checkWords(c, 42, 2);
}

TEST_CASE("stripes: with one more gone nothing is served; what was acknowledged is there again") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  for (size_t i : {2, 4, 6}) c.lose(i);
  c.run(3s);
  c.epoch = c.group().epoch;
  CHECK_FALSE(c.read(1, 42, 0, kB));
  CHECK_FALSE(c.write(1, 42, 0, bytesOf(kB, 2)));
  for (size_t i : {2, 4, 6}) c.restart(i);
  REQUIRE(c.waitForCopies(6));
  m.check();
  m.write(kB, 9 * kB, 3);
  m.check();
  c.run(1s);
  checkWords(c, 42, 64);
}

TEST_CASE("stripes: a lost disk is rebuilt from the others") {
  for (size_t lost : {1, 3, 6}) {
    CAPTURE(lost);
    TestCluster c(kSix);
    Model m(c, 42, 64);
    m.write(0, 64 * kB, 1);
    Model n(c, 43, 64);
    n.write(33 * kB, 100, 2);
    c.lose(lost);
    c.waitForMap();
    c.disk(lost).chunks.clear();
    c.disk(lost).groups.clear();
    c.disk(lost).removals.clear();
    c.restart(lost);
    REQUIRE(c.waitForCopies(6));
    checkWords(c, 42, 64);
    checkWords(c, 43, 64);
    m.check();
    n.check();
  }
}

TEST_CASE("stripes: an OSD that returns with another shard holds that, and the old one goes") {
  TestCluster c(kSix);
  Model m(c, 42, 64);
  m.write(0, 64 * kB, 1);
  c.lose(3);
  c.lose(5);
  auto& shards = c.mds.map.pools[kPool].pgs[0].shards;
  std::swap(shards[OsdId{3}], shards[OsdId{5}]);
  c.restart(3);
  c.restart(5);
  REQUIRE(c.waitForCopies(6));
  m.check();
  CHECK(c.world.runUntil(
      [&] {
        return std::ranges::none_of(
            c.disk(3).chunks, [](const auto& item) { return shardOf(item.second.group) == 2; });
      },
      60s));
  c.run(1s);
  checkWords(c, 42, 64);
}

TEST_CASE("stripes: a removed chunk is gone everywhere, also where it was missed") {
  TestCluster c(kSix);
  Model m(c, 42, 32);
  m.write(0, 32 * kB, 1);
  c.lose(2);
  c.waitForMap();
  OutMessage q = c.request();
  q.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 42);
  REQUIRE(c.ask(1, std::move(q), schema::Hello::Role::MDS));
  c.restart(2);
  REQUIRE(c.waitForCopies(6));
  for (size_t i = 1; i <= 6; ++i)
    CHECK(std::ranges::none_of(c.disk(i).chunks, [](const auto& item) {
      return !item.second.blocks.empty() || !isStaged(item.first);
    }));
}

// Clients write and read their own regions, with retries, while OSDs die and return at random.
// Every read returns the client's last write, and in the end all shards are consistent.
TEST_CASE("stripes: nothing that was acknowledged is lost or torn, whoever dies when") {
  struct Worker {
    uint32_t from, blocks;
    std::vector<uint8_t> bytes;
    TestCluster::Answer answer;
    std::vector<uint8_t> writing;
    uint32_t at = 0, length = 0;
    int kind = 0;  // 0: none, 1: write, 2: read, 3: zero
  };
  for (uint64_t seed = 1; seed <= seeds(6); ++seed) {
    CAPTURE(seed);
    TestCluster::Stripes stripes = seed % 3 == 0 ? TestCluster::Stripes{2, 1, 1} : kSix;
    if (seed % 2 == 0) stripes.minSize = static_cast<uint16_t>(stripes.data + 1);
    const bool bold = seed % 4 < 2;  // more OSDs may be dead than the group tolerates
    TestCluster c(stripes, seed);
    const ShardLayout l = layoutOf(c);
    Draws random(seed);
    Chaos chaos{c, random, bold};
    constexpr uint32_t kRegion = 23;  // blocks: regions share stripes
    std::vector<Worker> workers;
    for (uint32_t w = 0; w < 5; ++w)
      workers.push_back(
          {w * kRegion, kRegion, std::vector<uint8_t>(kRegion * kB), {}, {}, 0, 0, 0});
    auto send = [&](Worker& w) {
      c.epoch = c.group().epoch;
      OutMessage q;
      const uint32_t at = w.from * kB + w.at;
      if (w.kind == 1) q = c.writeRequest(42, at, w.writing);
      if (w.kind == 2) q = c.readRequest(42, at, w.length);
      if (w.kind == 3) {
        q = c.request();
        auto z = q.body<schema::OsdRequest>().initZero();
        z.setChunk(42);
        z.setOffset(at);
        z.setLength(w.length);
      }
      w.answer = c.alive(c.primary()) ? c.askLater(c.primary(), std::move(q), 2s) : nullptr;
    };
    size_t served = 0;
    for (int tick = 0; tick < 1500; ++tick) {
      const bool ending = tick >= 1200;
      for (Worker& w : workers) {
        if (w.answer && !w.answer->has_value()) continue;
        if (w.kind != 0 && w.answer && w.answer->value()) {
          ++served;
          if (w.kind == 1) std::ranges::copy(w.writing, w.bytes.begin() + w.at);
          if (w.kind == 3) std::fill_n(w.bytes.begin() + w.at, w.length, 0);
          if (w.kind == 2) {
            const InMessage& got = **w.answer->operator->();
            auto r = got.body<schema::OsdReply>().getRead();
            std::vector<uint8_t> bytes(w.length);
            if (!r.getHole()) std::memcpy(bytes.data(), got.payload().data(), w.length);
            REQUIRE(std::equal(bytes.begin(), bytes.end(), w.bytes.begin() + w.at));
          }
          w.kind = 0;
        }
        w.answer = nullptr;
        if (w.kind == 0) {
          if (ending) continue;
          w.kind = 1 + static_cast<int>(random(10)) / 4;
          w.length = 1 + random(random(3) == 0 ? w.blocks * kB : 2 * kB);
          w.at = random(w.blocks * kB - w.length + 1);
          if (w.kind == 2) {
            w.at = static_cast<uint32_t>(roundDown(w.at, kB));
            w.length = static_cast<uint32_t>(roundUp(w.length, kB));
            if (w.at + w.length > w.blocks * kB) w.at = w.blocks * kB - w.length;
          }
          if (w.kind == 1) w.writing = bytesOf(w.length, random(1u << 30));
        }
        send(w);
      }
      chaos.step(ending);
    }
    CHECK(served > (bold || stripes.minSize != 0 ? 5 : 100));
    for (Worker& w : workers) CHECK(w.kind == 0);
    REQUIRE(c.waitForCopies(l.shards(), 60s));
    for (Worker& w : workers) {
      auto got = c.readUntilDone(42, w.from * kB, w.blocks * kB);
      REQUIRE_MESSAGE(got, got.error().text());
      CHECK(got->data == w.bytes);
    }
    c.run(2s);
    checkWords(c, 42, l.rowsOf({0, 5 * kRegion}).to);
  }
}

TEST_CASE("stripes: a member that is given another shard while it joins begins anew") {
  TestCluster c(kSix);
  std::vector<Model> models;
  for (uint64_t chunk = 42; chunk < 52; ++chunk) {
    models.emplace_back(c, chunk, 64);
    models.back().write(0, 64 * kB, static_cast<uint32_t>(chunk));
  }
  c.lose(5);
  c.lose(6);
  c.waitForMap();
  for (size_t i : {5, 6}) {
    c.disk(i).chunks.clear();
    c.disk(i).groups.clear();
  }
  c.disk(5).delay = 20ms;  // it takes its time
  const uint64_t before = c.disk(5).mutations;
  c.restart(5);
  REQUIRE(c.world.runUntil([&] { return c.disk(5).mutations > before + 3; }, 30s));
  auto& group = c.mds.map.pools[kPool].pgs[0];
  std::swap(group.shards[OsdId{5}], group.shards[OsdId{6}]);
  c.mds.newEpoch();
  group.epoch = c.mds.map.epoch;
  c.disk(5).delay = 50us;
  c.restart(6);
  REQUIRE(c.waitForCopies(6, 60s));
  c.run(1s);
  for (Model& m : models) {
    m.check();
    checkWords(c, m.chunk, 16);
  }
}
