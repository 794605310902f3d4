// A new primary redoes the changes that the previous one acknowledged (stripe_resolver.h), even
// under further failures.
#include <functional>

#include <doctest/doctest.h>

#include "test/unit/osd/service/stripes_harness.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

constexpr uint64_t kOther = 50;  // a chunk whose contents are not checked

// Holds back the committed number: a change of another chunk waits for the disk of osd.3. The next
// primary must redo all changes acknowledged meanwhile.
void holdBackCommitted(TestCluster& c) {
  const Duration before = c.disk(3).delay;
  c.disk(3).delay = 300ms;
  (void)c.askLater(1, c.writeRequest(kOther, 4 * kB, bytesOf(2 * kB, 9)));
  c.run(2ms);
  c.disk(3).delay = before;
}

uint64_t clonesOf(TestCluster& c) {
  uint64_t n = 0;
  for (size_t i = 2; i <= 6; ++i) n += c.disk(i).clones;
  return n;
}

// Kills osd.1, the primary. The next primary starts to redo changes.
void takeOver(TestCluster& c) {
  c.run(5ms);
  c.lose(1);
  const uint64_t before = clonesOf(c);
  REQUIRE(c.world.runUntil([&] { return clonesOf(c) > before; }, 30s));
}

// Restarts all dead OSDs and compares the data with the models.
void checkAtRest(TestCluster& c, std::initializer_list<Model*> models) {
  for (size_t i = 1; i <= 6; ++i)
    if (!c.alive(i)) c.restart(i);
  REQUIRE(c.waitForCopies(6));
  for (Model* m : models) {
    m->check();
    checkWords(c, m->chunk, 8);
  }
}

}  // namespace

// Two changes of the same rows. Each touches a different data shard and all parity shards.
TEST_CASE("stripes: who makes changes again may be interrupted at any moment") {
  const std::function<void(TestCluster&)> interruptions[] = {
      [](TestCluster& c) { c.lose(3); },  // a member dies
      [](TestCluster& c) { c.lose(2); },  // the primary dies
      [](TestCluster& c) {                // all OSDs die
        for (size_t i = 2; i <= 6; ++i) c.kill(i);
        for (size_t i = 2; i <= 6; ++i) c.restart(i);
      }};
  for (const auto& interrupt : interruptions)
    for (Duration at = 0us; at < 2ms; at += 100us) {
      CAPTURE(&interrupt - interruptions);
      CAPTURE(at.count());
      TestCluster c(kSix);
      Model m(c, 42, 8);
      m.write(0, 8 * kB, 1);
      rest(c);
      holdBackCommitted(c);
      m.write(0, kB, 2);
      m.write(2 * kB, kB, 3);
      takeOver(c);
      c.run(at);
      interrupt(c);
      c.waitForMap();
      m.check();
      checkAtRest(c, {&m});
    }
}

// During the redo the source passes through its older contents, which the clone must not pick up.
TEST_CASE("stripes: a clone that is made again is of what its source was when it was made") {
  // The more changes of the target there are to redo, the later the clone runs.
  for (uint32_t before = 0; before < 6; ++before)
    for (size_t slow : {0, 2, 4, 6}) {
      CAPTURE(before);
      CAPTURE(slow);
      TestCluster c(kSix);
      Model from(c, 42, 8), to(c, 43, 8);
      from.write(0, 8 * kB, 1);
      to.write(0, 8 * kB, 2);
      rest(c);
      holdBackCommitted(c);
      for (uint32_t i = 0; i < 6; ++i) from.write(0, 8 * kB, 10 + i);
      for (uint32_t i = 0; i < before; ++i) to.write(0, 8 * kB, 20 + i);
      auto cloned = c.clone(1, 42, 0, 43, 0, 8 * kB);
      REQUIRE_MESSAGE(cloned, cloned.error().text());
      to.bytes = from.bytes;
      if (slow != 0) c.disk(slow).delay = 150us;
      takeOver(c);
      c.waitForMap();
      from.check();
      to.check();
      checkAtRest(c, {&from, &to});
    }
}

TEST_CASE("stripes: who leaves while changes are settled is not told that it has them") {
  TestCluster c(kSix);
  Model m(c, 42, 8);
  m.write(0, 8 * kB, 1);
  rest(c);
  c.world.network().cut(TestCluster::host(1), TestCluster::host(6));
  (void)c.askLater(1, c.writeRequest(42, 0, bytesOf(kB, 2)));
  c.run(20ms);
  c.kill(1);
  c.world.network().healAll();
  // osd.6 reports the changes that it lacks long before osd.5 replies. By then the primary knows
  // that osd.6 is joining, but osd.5 does not.
  c.disk(5).delay = 1s;
  c.restart(1);
  c.run(200ms);
  c.mds.mutedOsds[OsdId{5}] = true;
  c.mds.markDown(OsdId{6});
  c.run(790ms);
  c.mds.mutedOsds.clear();
  c.disk(5).delay = 50us;
  REQUIRE(c.waitForCopies(6));
  checkWords(c, 42, 2);
}

// The new primary knows only that such a change was begun.
TEST_CASE("stripes: a member that was away gets what was made again for want of members") {
  TestCluster c({4, 2, 2, 5});
  Model m(c, 42, 8);
  m.write(0, 8 * kB, 1);
  rest(c);
  c.kill(5);
  c.kill(6);
  (void)c.askLater(1, c.writeRequest(42, 0, bytesOf(kB, 2)));
  c.run(1s);
  c.mds.map.osds[OsdId{5}].up = false;
  c.mds.markDown(OsdId{6});
  c.run(1s);
  checkAtRest(c, {});
  std::ranges::copy(bytesOf(kB, 2), m.bytes.begin());
  m.check();
  checkWords(c, 42, 2);
}

// The joiner receives the committed number. Before it is listed as in sync, it receives a change
// that reuses the slot of a change committed in between.
TEST_CASE("stripes: who has just joined does not bring back what was written over") {
  TestCluster c({2, 1, 4});
  Model m(c, 42, 16), early(c, 50, 8), late(c, 51, 8);
  m.write(0, 16 * kB, 1);
  early.write(0, 8 * kB, 1);
  late.write(0, 8 * kB, 1);
  rest(c);
  c.lose(3);  // parity
  c.waitForMap();
  const GroupRef group = c.osd(1).service.groups().find({kPool, PgIndex{0}});
  REQUIRE(group);
  auto joiner = [&] {
    return group->joiners.contains(OsdId{3}) ? group->joiners.at(OsdId{3}) : nullptr;
  };
  auto now = [&] { return c.clientEnv().reactor.now(); };
  // Starts a change that takes `d` on the disk of osd.1.
  auto slowly = [&](Duration d, uint64_t chunk, uint32_t block, uint32_t blocks) {
    c.epoch = c.group().epoch;
    c.disk(1).delay = d;
    (void)c.askLater(1, c.writeRequest(chunk, block * kB, bytesOf(blocks * kB, 9)));
    c.run(2ms);
    c.disk(1).delay = 50us;
  };
  const auto began = now();
  slowly(2s, 50, 0, 1);  // until it ends osd.3 follows, and is not listed
  c.restart(3);
  REQUIRE(c.world.runUntil([&] { return joiner() && joiner()->following; }, 1500ms));
  c.run(began + 1900ms - now());
  const auto ends = now() + 700ms;
  slowly(700ms, 51, 1, 1);  // holds back the committed number
  m.write(0, kB, 2);
  m.write(0, 3 * kB, 3);
  REQUIRE(c.world.runUntil([&] { return joiner() && group->lacksNothing(*joiner()); }, 500ms));
  const ChunkVersion held = group->committed();
  c.disk(3).delay = ends + 50ms - now();  // its answer comes after that has ended
  c.run(1ms);
  c.disk(3).delay = 50us;
  REQUIRE(c.world.runUntil([&] { return group->committed() > held; }, 700ms));
  REQUIRE(joiner());
  REQUIRE_FALSE(joiner()->announced);
  slowly(1s, 42, 8, 3);  // takes the slot of the last write
  REQUIRE(c.world.runUntil([&] { return c.group().osds.size() == 3; }, 300ms));
  c.lose(1);
  c.waitForMap();
  auto got = c.readUntilDone(42, 0, 3 * kB);
  REQUIRE_MESSAGE(got, got.error().text());
  CHECK(got->data == bytesOf(3 * kB, 3));
}
