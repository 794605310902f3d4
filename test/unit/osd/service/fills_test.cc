// Fills of erasure-coded groups take one round, and are atomic whichever OSD dies (staged_op.h).
#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/stripes_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

constexpr uint32_t kBlocks = 128;  // 32 rows of each of four shards

size_t fillsAt(TestCluster& c, size_t osd) {
  size_t n = 0;
  for (const auto& [id, state] : c.disk(osd).groups) n += state.fills.size();
  return n;
}

}  // namespace

TEST_CASE("fills: each member stores its rows once, and nothing beside them") {
  TestCluster c(kSix);
  Model m(c, 42, 2 * kBlocks);
  m.write(0, kB, 1);  // the group is in use
  rest(c);
  uint64_t before[7];
  for (size_t i = 1; i <= 6; ++i) before[i] = c.disk(i).mutations;
  m.write(kBlocks * kB, kBlocks * kB, 2);
  for (size_t i = 1; i <= 6; ++i) {
    CHECK(c.disk(i).mutations == before[i] + 1);
    CHECK(fillsAt(c, i) == 1);
  }
  m.write(kBlocks * kB, kBlocks * kB, 3);  // over data
  m.check();
  checkWords(c, 42, 64);
  for (size_t i = 1; i <= 6; ++i) CHECK(fillsAt(c, i) == 0);
}

TEST_CASE("fills: a primary dies in the middle of one: all of it is there or nothing") {
  for (const bool decided : {false, true}) {
    CAPTURE(decided);
    TestCluster c(kSix);
    Model m(c, 42, kBlocks);
    if (decided)
      c.disk(1).delay = 100ms;
    else
      c.world.network().cut("osd1", "osd4");
    const auto data = bytesOf(kBlocks * kB, 2);
    auto answer = c.askLater(1, c.writeRequest(42, 0, data));
    REQUIRE(c.world.runUntil(
        [&] {
          return fillsAt(c, 2) && fillsAt(c, 3) && fillsAt(c, 5) && fillsAt(c, 6) &&
                 fillsAt(c, 4) == (decided ? 1 : 0);
        },
        1s));
    CHECK_FALSE(answer->has_value());
    c.kill(1);
    c.disk(1).delay = 50us;
    c.mds.markDown(OsdId{1});
    c.waitForMap();
    c.world.network().healAll();  // the messages in flight arrive, but too late
    if (decided) m.bytes = data;
    m.check();
    // A rolled-back fill leaves holes that can be filled again.
    m.write(0, kBlocks * kB, 3);
    c.restart(1);
    REQUIRE(c.waitForCopies(6));
    m.check();
    checkWords(c, 42, 32);
  }
}

TEST_CASE("fills: what a member that joined took no part in stays when the others die") {
  TestCluster c(kSix);
  Model m(c, 42, kBlocks);
  c.lose(6);
  c.waitForMap();
  m.write(0, kBlocks * kB, 1);  // no member learns that it is committed
  c.restart(6);
  REQUIRE(c.waitForCopies(6));
  c.lose(1);
  c.waitForMap();
  m.check();
  c.lose(2);
  c.waitForMap();
  m.check();
}

TEST_CASE("fills: nor is it taken back when others are away that could have more") {
  TestCluster c({4, 2, 2, 5});
  Model m(c, 42, kBlocks);
  c.lose(6);
  c.waitForMap();
  m.write(0, kBlocks * kB, 1);  // no member learns that it is committed
  c.lose(5);
  c.waitForMap();  // too few for writes: osd.5's data may still be needed
  c.restart(6);
  REQUIRE(c.waitForCopies(5));
  c.lose(1);
  c.waitForMap();
  m.check();
}

TEST_CASE("fills: a chunk that one member had to forget stays when it was made since") {
  TestCluster c(kSix);
  for (size_t i = 2; i <= 6; ++i) c.world.network().cut("osd1", TestCluster::host(i));
  (void)c.askLater(1, c.writeRequest(42, 0, bytesOf(kBlocks * kB, 1)));
  REQUIRE(c.world.runUntil([&] { return fillsAt(c, 1) == 1; }, 1s));
  c.lose(1);
  c.waitForMap();
  c.world.network().healAll();
  c.mds.ignoreReports = true;  // osd.1 catches up, but is not listed as in sync
  c.restart(1);
  REQUIRE(c.world.runUntil([&] { return c.disk(1).removals.contains(ChunkId{42}); }, 30s));
  Model m(c, 42, 8);
  m.write(2 * kB, kB, 2);       // osd.2 and parity
  c.mds.ignoreReports = false;  // osd.1 is in sync, and leads again
  REQUIRE(c.waitForCopies(6));
  m.check();
}

TEST_CASE("fills: a stripe that the primary's shard knows nothing of is changed all the same") {
  for (uint32_t unit = 0; unit < 4; ++unit) {
    CAPTURE(unit);
    TestCluster c(kSix);
    Model m(c, 42, kBlocks);
    m.write(unit * 2 * kB, 2 * kB, 1);  // the other data shards store nothing
    m.write(0, kBlocks * kB, 2);
    m.check();
    checkWords(c, 42, 32);
  }
}

// A client writes stretches one after the other, each once, some of them again after they were
// zeroed, and reads them, while OSDs die and return.
TEST_CASE("fills: nothing that was acknowledged is lost or torn, whoever dies when") {
  for (uint64_t seed = 1; seed <= seeds(4); ++seed) {
    CAPTURE(seed);
    const TestCluster::Stripes stripes =
        seed % 3 == 0 ? TestCluster::Stripes{2, 1, 4} : TestCluster::Stripes{4, 2, 4};
    const bool bold = seed % 4 < 2;
    TestCluster c(stripes, seed);
    const ShardLayout l = layoutOf(c);
    Draws random(seed);
    Chaos chaos{c, random, bold};
    const uint32_t stretch = 4 * l.stripe() * kB;  // rows enough for a fill
    struct Stretch {
      enum class Is : uint8_t { kHole, kData } is = Is::kHole;
      uint32_t content = 0;
      TestCluster::Answer answer;
      enum class Does : uint8_t { kNothing, kWrites, kZeroes, kReads } does = Does::kNothing;
      uint32_t writing = 0;
    };
    std::vector<Stretch> all(12);
    using Does = Stretch::Does;
    auto contentOf = [&](const Stretch& s) {
      return s.is == Stretch::Is::kData ? bytesOf(stretch, s.content)
                                        : std::vector<uint8_t>(stretch);
    };
    auto send = [&](size_t i) {
      Stretch& s = all[i];
      const auto at = static_cast<uint32_t>(i) * stretch;
      c.epoch = c.group().epoch;
      OutMessage q;
      if (s.does == Does::kWrites) q = c.writeRequest(42, at, bytesOf(stretch, s.writing));
      if (s.does == Does::kReads) q = c.readRequest(42, at, stretch);
      if (s.does == Does::kZeroes) {
        q = c.request();
        auto z = q.body<schema::OsdRequest>().initZero();
        z.setChunk(42);
        z.setOffset(at);
        z.setLength(stretch);
      }
      s.answer = c.alive(c.primary()) ? c.askLater(c.primary(), std::move(q), 2s) : nullptr;
    };
    size_t written = 0;
    for (int tick = 0; tick < 1000; ++tick) {
      const bool ending = tick >= 800;
      for (size_t i = 0; i < all.size(); ++i) {
        Stretch& s = all[i];
        if (s.answer && !s.answer->has_value()) continue;
        if (s.does != Does::kNothing && s.answer && s.answer->value()) {
          if (s.does == Does::kReads) {
            const InMessage& got = **s.answer->operator->();
            const Buffer& bytes = got.payload();
            const auto want = contentOf(s);
            if (got.body<schema::OsdReply>().getRead().getHole())
              REQUIRE(std::ranges::count(want, 0) == stretch);
            else
              REQUIRE(std::equal(want.begin(), want.end(), bytes.data()));
          } else {
            written += s.does == Does::kWrites ? 1 : 0;
            s.is = s.does == Does::kWrites ? Stretch::Is::kData : Stretch::Is::kHole;
            s.content = s.writing;
          }
          s.does = Does::kNothing;
        }
        s.answer = nullptr;
        if (s.does == Does::kNothing) {
          if (ending || random(4) != 0) continue;
          s.does = s.is == Stretch::Is::kHole || random(8) == 0 ? Does::kWrites
                   : random(2) == 0                            ? Does::kZeroes
                                                               : Does::kReads;
          s.writing = 1 + random(1u << 30);
        }
        send(i);
      }
      chaos.step(ending);
    }
    CHECK(written > (bold ? 5 : 50));
    REQUIRE(c.waitForCopies(l.shards(), 60s));
    for (size_t i = 0; i < all.size(); ++i) {
      CHECK(all[i].does == Does::kNothing);
      auto got = c.readUntilDone(42, static_cast<uint32_t>(i) * stretch, stretch);
      REQUIRE_MESSAGE(got, got.error().text());
      CHECK(got->data == contentOf(all[i]));
    }
    checkWords(c, 42, l.rowsOf({0, 12 * stretch / kB}).to);
  }
}

// A fill held only by a member that may return unchanged must not count as committed meanwhile.
TEST_CASE("fills: one that only a member has who was away is taken back when that is needed") {
  TestCluster c({4, 2, 2, 5});
  Model m(c, 42, kBlocks), other(c, 43, 8);
  other.write(0, 8 * kB, 1);
  rest(c);
  for (size_t i = 2; i <= 5; ++i) c.world.network().cut("osd1", TestCluster::host(i));
  (void)c.askLater(1, c.writeRequest(42, 0, bytesOf(kBlocks * kB, 3)));
  REQUIRE(c.world.runUntil([&] { return fillsAt(c, 6) == 1; }, 1s));
  c.kill(1);
  c.kill(6);
  c.mds.map.osds[OsdId{6}].up = false;
  c.mds.markDown(OsdId{1});
  c.waitForMap();
  c.world.network().healAll();
  // A removal is still accepted, and carries the committed number to the other members.
  c.epoch = c.group().epoch;
  OutMessage gone = c.request();
  gone.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 43);
  auto removed = c.ask(2, std::move(gone), schema::Hello::Role::MDS);
  REQUIRE_MESSAGE(removed, removed.error().text());
  c.lose(5);
  c.restart(6);
  c.waitForMap();
  REQUIRE(c.group().inSync() == 4);
  c.restart(1);
  c.restart(5);
  REQUIRE(c.waitForCopies(6));
  m.check();
  checkWords(c, 42, 32);
}
