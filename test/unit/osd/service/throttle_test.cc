// The concurrency and pauses of background work, with and without client load.
#include "osd/service/throttle.h"

#include <map>

#include <doctest/doctest.h>

#include "common/sim/sim_world.h"

using namespace cairn;
using namespace cairn::osd;

namespace {

struct Work {
  explicit Work(Reactor& reactor)
      : throttle(reactor, [this] { return urgent; }), scope(reactor), reactor_(reactor) {}

  // `count` turns that take 10 ms each.
  void start(int count, int weight = 1, size_t spare = MapState::kWhole) {
    for (int i = 0; i < count; ++i) scope.spawn(one(weight, spare));
  }

  uint64_t blocks = kStretch;  // of each turn
  bool limited = false, urgent = false;
  uint64_t transferred = kMiB;

  Throttle throttle;
  int running = 0, most = 0, done = 0;
  std::map<size_t, int> doneBySpare;
  TaskScope scope;

 private:
  Task<void> one(int weight, size_t spare) {
    auto turn = co_await (limited ? throttle.limitedTurn(kMiB, weight, spare)
                                  : throttle.turn(weight, spare));
    turn.covers(blocks);
    most = std::max(most, ++running);
    co_await sleepFor(reactor_, 10ms);
    turn.transferred(transferred);
    --running;
    ++done;
    ++doneBySpare[spare];
  }
  Reactor& reactor_;
};

}  // namespace

TEST_CASE("throttle: with no client there much is done at once") {
  sim::SimWorld world(1);
  Work work(world.addNode("osd").reactor());
  work.start(64);
  world.run(41ms);
  CHECK(work.done == 64);
  CHECK(work.most == 16);
}

TEST_CASE(
    "throttle: beside clients one thing at a time, with rests by what they ask for and who works "
    "for it") {
  sim::SimWorld world(1);
  Work work(world.addNode("osd").reactor());
  const auto doneIn = [&](bool member, int requests, int weight) {
    const auto ask = [&] {
      for (int r = 0; r < requests; ++r)
        member ? work.throttle.noteMember() : work.throttle.noteClient();
    };
    const int before = work.done;
    work.most = 0;
    ask();
    work.start(1000, weight);
    for (int i = 0; i < 400; ++i) {  // two seconds
      world.run(5ms);
      ask();
    }
    const int done = work.done - before;
    CHECK(work.most == 1);
    world.run(1min);  // no clients: the remaining turns run at once
    CHECK(work.done == before + 1000);
    return done;
  };
  // Ten milliseconds of work and ten of rest.
  const int alike = doneIn(true, 1, 1);
  CHECK(alike > 85);
  CHECK(alike <= 101);
  // With many requests the pause is 50 ms, and with triple weight three times that.
  const int busy = doneIn(false, 4, 1);
  CHECK(busy > 28);
  CHECK(busy <= 40);
  const int heavy = doneIn(false, 4, 3);
  CHECK(heavy > 10);
  CHECK(heavy <= 17);
  // A turn of a few blocks pauses for as long as it took, whatever its weight.
  work.blocks = 2;
  const int small = doneIn(false, 4, 3);
  CHECK(small > 70);
  CHECK(small <= 101);
}

TEST_CASE("throttle: what is nearest to being lost goes first, and nobody waits for ever") {
  sim::SimWorld world(1);
  Work work(world.addNode("osd").reactor());
  work.start(800);  // moves are queued first
  work.start(160, 1, 1);
  work.start(160, 1, 0);
  world.run(105ms);  // ten times sixteen
  CHECK(work.doneBySpare[0] >= 120);
  CHECK(work.doneBySpare[1] == 0);
  CHECK(work.doneBySpare[MapState::kWhole] >= 15);
  world.run(100ms);
  CHECK(work.doneBySpare[0] == 160);
  CHECK(work.doneBySpare[1] >= 100);
  world.run(1s);
  CHECK(work.done == 1120);
}

TEST_CASE("throttle: the limit holds without clients, and counts only what was transferred") {
  sim::SimWorld world(1);
  Work work(world.addNode("osd").reactor());
  work.limited = true;
  work.throttle.setOptions({.limitBytesPerSec = 4 * kMiB});
  world.run(1min);  // saves up nothing
  work.start(300);
  world.run(10s);
  CHECK(std::abs(work.done - 40) <= 1);
  CHECK(work.throttle.slowedTo() == 4 * kMiB);
  work.transferred = kMiB / 4;
  world.run(10s);
  CHECK(std::abs(work.done - 200) <= 4);
  work.throttle.setOptions({});
  world.run(100ms);
  CHECK(work.done == 300);
}

TEST_CASE("throttle: a low limit delays neither other turns nor urgent work") {
  sim::SimWorld world(1);
  Work work(world.addNode("osd").reactor());
  work.limited = true;
  work.throttle.setOptions({.limitBytesPerSec = 64 * kKiB});
  work.start(32, 1, 0);
  world.run(1s);
  work.limited = false;
  work.start(16);
  world.run(11ms);
  CHECK(work.done == 1 + 16);
  work.urgent = true;
  world.run(150ms);
  CHECK(work.done == 32 + 16);
}

TEST_CASE("throttle: with priority a rebuild ignores clients, but a move does not") {
  for (size_t spare : {size_t{1}, MapState::kWhole}) {
    sim::SimWorld world(1);
    Work work(world.addNode("osd").reactor());
    work.throttle.setOptions({.rebuildFirst = true});
    work.throttle.noteClient();
    work.start(64, 1, spare);
    world.run(50ms);
    CHECK(work.most == (spare == 1 ? 16 : 1));
    world.run(1min);
  }
}
