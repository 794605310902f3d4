// Recovery of returning members: its cost, its priorities, and identical copies afterwards.
#include <algorithm>

#include <doctest/doctest.h>

#include "common/schema/osd.capnp.h"
#include "test/unit/osd/service/cluster.h"

using namespace cairn;
using namespace cairn::osd;
using namespace cairn::osd::test;

namespace {

constexpr uint32_t kMiBBlocks = 256;

uint64_t blocksRead(TestCluster& c) {
  return c.disk(1).blocksRead + c.disk(2).blocksRead + c.disk(3).blocksRead;
}

void setRoom(TestCluster& c, size_t osd, uint64_t bytes) {
  c.disk(osd).nearlyFull = bytes < kGiB / 4;
  c.disk(osd).otherBytes = kGiB - bytes;
}

// Stores chunk 42 in two copies, on osd.1 and osd.2. Then starts to move the second copy to osd.3,
// which has `room` bytes free.
void startMove(TestCluster& c, uint64_t room) {
  c.mds.map.pools[kPool].replicas = 2;
  c.mds.map.pools[kPool].minSize = 1;
  c.setGroup({1, 2});
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(8 * kB, 1)));
  setRoom(c, 3, room);
  c.mds.target = {OsdId{1}, OsdId{3}};
  c.mds.newEpoch();
}

}  // namespace

TEST_CASE("a member that is in neither list is told nothing of what is committed") {
  TestCluster c(3);
  Group group(c.clientEnv().reactor, {kPool, PgIndex{0}},
              std::make_shared<UnderWay>(c.clientEnv().reactor));
  group.inSync = {OsdId{1}, OsdId{2}};
  CHECK_FALSE(group.lacksCommitted(OsdId{2}));
  CHECK(group.lacksCommitted(OsdId{3}));
}

TEST_CASE("recovery makes way for clients, not for recovery") {
  TestCluster copies(3), stripes(TestCluster::Stripes{2, 1, 4});
  for (TestCluster* c : {&copies, &stripes}) {
    REQUIRE(c->writeUntilDone(42, 0, bytesOf(kB, 1)));
    c->lose(3);
    REQUIRE(c->writeUntilDone(42, 0, bytesOf(kB, 2)));
    c->run(1s);
    c->restart(3);
    bool madeWay = false;
    REQUIRE(c->world.runUntil(
        [&] {
          for (size_t i = 1; i <= 3; ++i) madeWay |= c->osd(i).service.throttle().clientsServed();
          return c->group().osds.size() == 3;
        },
        30s));
    CHECK_FALSE(madeWay);
  }
}

TEST_CASE("a pool may go while a member is being brought up to date") {
  for (Duration at = 0us; at < 20ms; at += 200us) {
    CAPTURE(at.count());
    TestCluster c(3);
    REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 1)));
    c.lose(3);
    c.waitForMap();
    REQUIRE(c.writeUntilDone(42, 0, bytesOf(kB, 2)));
    const GroupRef group = c.osd(1).service.groups().find({kPool, PgIndex{0}});
    c.restart(3);
    REQUIRE(c.world.runUntil([&] { return !group->joiners.empty(); }, 10s));
    c.run(at);
    c.mds.ignoreReports = true;
    c.mds.target.clear();
    c.mds.map.pools.clear();
    c.mds.newEpoch();
    c.run(3s);
    CHECK(c.osd(1).storeErrors.empty());
  }
}

TEST_CASE("who was away when a pool was removed gives its space back, unless it may be there yet") {
  TestCluster c(3);
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(8 * kB, 1)));
  c.lose(3);
  c.mds.ignoreReports = true;
  c.mds.target.clear();
  c.mds.map.pools.clear();
  c.mds.newEpoch();
  c.restart(3);
  c.run(20s);
  CHECK(c.disk(3).blocks() == 8);  // an MDS that lost its last changes knows nothing of the pool
  c.mds.map.poolsEnd = PoolId{kPool.value + 1};
  c.mds.newEpoch();
  c.run(5s);
  CHECK(c.disk(3).blocks() == 8);
  c.run(15s);
  CHECK(c.disk(3).blocks() == 0);
}

TEST_CASE("a group whose data was given up has nothing of what others still have of it") {
  TestCluster c(2);
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(8 * kB, 1)));
  REQUIRE(c.waitForCopies(2));
  c.lose(2);
  REQUIRE(c.writeUntilDone(42, 0, bytesOf(8 * kB, 2)));  // on osd.1 alone, which is then lost
  c.lose(1);
  PlacementGroup& group = c.mds.map.pools[kPool].pgs[0];
  group.osds = {OsdId{2}};
  group.complete.clear();
  group.epoch = group.emptied = MapEpoch{c.mds.map.epoch.value + 1};
  c.mds.newEpoch();
  c.restart(2);
  auto got = c.readUntilDone(42, 0, 8 * kB);
  REQUIRE(got);
  CHECK(got->hole);
  CHECK(c.disk(2).blocks() == 0);

  c.restart(1);  // its disk was not lost after all
  REQUIRE(c.waitForCopies(2));
  CHECK(c.disk(1).blocks() == 0);
  // The OSD has received the committed number before any data exists.
  CHECK_FALSE(isGivenUp(c.osd(1).store, c.group(), {kPool, PgIndex{0}}).value());
  REQUIRE(c.writeUntilDone(43, 0, bytesOf(kB, 3)));
  c.run(5s);
  CHECK(c.group().osds.size() == 2);
  CHECK(c.everywhere(43, 0, kB) == bytesOf(kB, 3));
}

TEST_CASE("a listing goes on past the chunks of a group that was given up") {
  TestCluster c(2);
  for (uint64_t chunk : {41, 42, 43}) REQUIRE(c.writeUntilDone(chunk, 0, bytesOf(kB, 1)));
  FakeDisk::Chunk other = c.disk(1).chunks.at(ChunkId{41});
  other.group.pg = PgIndex{1};
  for (uint64_t chunk : {44, 45}) c.disk(1).chunks[ChunkId{chunk}] = other;
  c.lose(2);
  PlacementGroup& group = c.mds.map.pools[kPool].pgs[0];
  c.mds.target = group.osds = {OsdId{2}};
  group.emptied = MapEpoch{c.mds.map.epoch.value + 1};
  c.mds.newEpoch();
  c.waitForMap();

  OutMessage request = c.request();
  request.body<schema::OsdRequest>().initList().setLimit(2);
  auto reply = c.ask(1, std::move(request), schema::Hello::Role::ADMIN);
  REQUIRE(reply);
  REQUIRE(c.disk(1).chunks.size() == 5);
  auto page = reply->body<schema::OsdReply>().getList();
  REQUIRE(page.getChunks().size() == 1);
  CHECK(page.getChunks()[0].getChunk() == 44);
  CHECK(page.getMore());
}

TEST_CASE("a joiner that restarts on an old copy of its store gets its data again") {
  TestCluster copies(3), stripes(TestCluster::Stripes{2, 1, 4});
  for (TestCluster* c : {&copies, &stripes}) {
    REQUIRE(c->writeUntilDone(42, 0, bytesOf(8 * kB, 1)));
    c->lose(3);
    const FakeDisk old = c->disk(3);
    REQUIRE(c->writeUntilDone(42, 0, bytesOf(8 * kB, 2)));
    c->mds.ignoreReports = true;  // the joiner is brought up to date, but stays a joiner
    const uint64_t reports = c->mds.reports;
    c->restart(3);
    REQUIRE(c->world.runUntil([&] { return c->mds.reports > reports; }, 30s));
    const FakeDisk recovered = c->disk(3);
    c->kill(3);
    c->disk(3) = old;
    c->restart(3);
    c->run(1s);
    c->mds.ignoreReports = false;
    REQUIRE(c->waitForCopies(3));
    for (const auto& [id, chunk] : recovered.chunks)
      CHECK(c->disk(3).content(id, 0, 8 * kB) == recovered.content(id, 0, 8 * kB));
  }
}

TEST_CASE("after a short absence only the blocks that changed are compared") {
  for (const size_t away : {3, 1}) {  // another member, or the primary
    CAPTURE(away);
    TestCluster c(3);
    for (uint64_t chunk = 40; chunk < 42; ++chunk)
      for (uint32_t at = 0; at < 4; ++at)
        REQUIRE(c.writeUntilDone(chunk, at * kMiBBlocks * kB, bytesOf(kMiBBlocks * kB, at)));
    REQUIRE(c.writeUntilDone(40, 0, bytesOf(kB, 1)));
    // The acting primary stays primary, because a new one would also check the changes in flight.
    c.mds.target = away == 3 ? std::vector{OsdId{1}, OsdId{2}, OsdId{3}}
                             : std::vector{OsdId{2}, OsdId{3}, OsdId{1}};
    c.lose(away);
    c.waitForMap();
    for (uint32_t i = 0; i < 40; ++i)
      REQUIRE(c.writeUntilDone(40 + i % 2, (i * 37 % 1000) * kB, bytesOf(kB, 100 + i)));
    const uint64_t before = blocksRead(c);
    c.restart(away);
    REQUIRE(c.waitForCopies(3));
    // About forty blocks on both sides; a full comparison would read 2048 on each.
    CHECK(blocksRead(c) - before < 200);
    for (uint64_t chunk = 40; chunk < 42; ++chunk) (void)c.everywhere(chunk, 0, 4 * kMiB);
  }
}

TEST_CASE("who has missed something itself does not pass for one who knows what others lack") {
  TestCluster c(3);
  c.mds.map.pools[kPool].minSize = 1;
  REQUIRE(c.write(1, 42, 0, bytesOf(8 * kB, 1)));
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 2)));
  c.lose(3);
  c.waitForMap();
  REQUIRE(c.writeUntilDone(42, kB, bytesOf(kB, 3)));
  c.world.network().cut("osd1", "osd2");
  REQUIRE(c.writeUntilDone(42, 5 * kB, bytesOf(kB, 4)));  // on osd.1 alone
  c.world.network().healAll();
  REQUIRE(c.world.runUntil([&] { return c.group().osds.size() == 2; }, 30s));
  REQUIRE(c.writeUntilDone(42, 2 * kB, bytesOf(kB, 5)));
  REQUIRE(c.writeUntilDone(42, 3 * kB, bytesOf(kB, 6)));
  c.lose(1);
  c.waitForMap();
  REQUIRE(c.primary() == 2);
  c.restart(3);
  REQUIRE(c.waitForCopies(2));
  CHECK(c.disk(3).content(kChunk, 0, 8 * kB) == c.disk(2).content(kChunk, 0, 8 * kB));
  CHECK(c.disk(3).content(kChunk, 5 * kB, kB) == bytesOf(kB, 4));
}

TEST_CASE("a group that is nearly lost does not wait for moves, however many there are") {
  TestCluster c(4);
  Pool& pool = c.mds.map.pools[kPool];
  pool.replicas = 3;
  pool.minSize = 1;
  pool.pgs.resize(32);
  c.mds.target.clear();
  const auto chunkIn = [&](uint32_t pg) {
    uint64_t chunk = 1;
    while (pool.pgOf(ChunkId{chunk}) != PgIndex{pg}) ++chunk;
    return chunk;
  };
  ++c.mds.map.epoch.value;
  for (PlacementGroup& pg : pool.pgs) {
    pg.epoch = c.mds.map.epoch;
    pg.osds = {OsdId{1}, OsdId{2}, OsdId{3}};
  }
  c.waitForMap();
  for (uint32_t pg = 0; pg < 32; ++pg) {
    OutMessage m = c.writeRequest(chunkIn(pg), 0, bytesOf(4 * kB, pg));
    m.body<schema::OsdRequest>().setPg(pg);
    REQUIRE(c.ask(1, std::move(m)));
  }
  // All groups but one move to osd.4, whose disk is very slow.
  c.disk(4).delay = 10s;
  c.mds.ignoreReports = true;
  ++c.mds.map.epoch.value;
  for (uint32_t pg = 1; pg < 32; ++pg) {
    pool.pgs[pg].epoch = c.mds.map.epoch;
    pool.pgs[pg].joining = {OsdId{4}};
  }
  c.waitForMap();
  c.run(1s);
  // The last group loses two copies; one OSD returns empty.
  c.disk(3).chunks.clear();
  c.disk(3).groups.clear();
  ++c.mds.map.epoch.value;
  pool.pgs[0].epoch = c.mds.map.epoch;
  pool.pgs[0].osds = {OsdId{1}};
  pool.pgs[0].joining = {OsdId{3}};
  c.waitForMap();
  const ChunkId lost{chunkIn(0)};
  CHECK(c.world.runUntil([&] { return c.disk(3).content(lost, 0, 4 * kB) == bytesOf(4 * kB, 0); },
                         3s));
}

// Random changes while a member is away and while it rejoins. Afterwards all members must be
// identical in every block, acknowledged or not.
namespace {

class Changes {
 public:
  explicit Changes(TestCluster& c) : c_(c), random_(c.world.random()) {}

  // Starts a change without waiting for the reply.
  void begin() {
    c_.epoch = c_.group().epoch;
    const size_t to = c_.primary();
    if (!c_.alive(to)) return;
    uint64_t& chunk = chunks_[random_.below(chunks_.size())];
    const auto block = static_cast<uint32_t>(random_.below(kBlocks - 4));
    const auto offset = static_cast<uint32_t>(block * kB);
    const auto length = static_cast<uint32_t>((1 + random_.below(4)) * kB);
    switch (random_.below(10)) {
      case 0: {
        OutMessage m = c_.request();
        m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, chunk);
        answers_.push_back(c_.askLater(to, std::move(m), 20s, schema::Hello::Role::MDS));
        all_.push_back(chunk = next_++);
        return;
      }
      case 1: {
        const uint64_t source = chunks_[random_.below(chunks_.size())];
        if (source == chunk) return;
        const auto from = static_cast<uint32_t>(random_.below(kBlocks - 4) * kB);
        answers_.push_back(
            c_.askLater(to, c_.cloneRequest(source, from, chunk, offset, length), 20s));
        return;
      }
      case 2:
      case 3: {
        OutMessage m = c_.request();
        auto request = m.body<schema::OsdRequest>();
        auto range = random_.below(2) == 0 ? request.initZero() : request.initAllocate();
        range.setChunk(chunk);
        range.setOffset(offset);
        range.setLength(length);
        answers_.push_back(c_.askLater(to, std::move(m), 20s));
        return;
      }
      default:
        answers_.push_back(
            c_.askLater(to,
                        c_.writeRequest(chunk, offset + (random_.below(4) == 0 ? 100 : 0),
                                        bytesOf(length - 200, ++stamp_)),
                        20s));
    }
  }
  void settle() {
    REQUIRE(c_.waitFor(answers_, 120s));
    answers_.clear();
  }
  void checkEqual() {
    for (uint64_t chunk : all_) {
      CAPTURE(chunk);
      (void)c_.everywhere(chunk, 0, kBlocks * kB);
    }
  }

 private:
  static constexpr uint32_t kBlocks = 24;
  TestCluster& c_;
  Random& random_;
  std::vector<uint64_t> chunks_{40, 41, 42}, all_ = chunks_;
  uint64_t next_ = 43;
  uint32_t stamp_ = 0;
  std::vector<TestCluster::Answer> answers_;
};

}  // namespace

TEST_CASE("a member that comes back is equal in every block, whatever happened meanwhile") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    TestCluster c(3, seed);
    Random& random = c.world.random();
    Changes changes(c);
    for (int round = 0; round < 5; ++round) {
      CAPTURE(round);
      auto some = [&](uint64_t most) {
        for (uint64_t n = random.below(most + 1); n != 0; --n) {
          changes.begin();
          c.run(std::chrono::microseconds(random.below(400)));
        }
      };
      for (size_t i = 1; i <= 3; ++i)
        c.disk(i).delay = std::chrono::microseconds(20 + random.below(2000));
      some(20);
      const size_t away = 1 + random.below(3);
      const bool cut = random.below(3) == 0;
      if (cut) {
        for (size_t i = 1; i <= 3; ++i)
          if (i != away) c.world.network().cut(TestCluster::host(away), TestCluster::host(i));
      } else {
        c.kill(away);
        if (random.below(4) != 0) {
          c.run(2500ms);  // its lease is over
          c.mds.markDown(OsdId{static_cast<uint32_t>(away)});
        }
      }
      some(20);
      c.run(std::chrono::milliseconds(random.below(2000)));
      some(10);
      if (cut)
        c.world.network().healAll();
      else
        c.restart(away);
      some(20);
      if (random.below(3) == 0) {  // and another one, while it is joining
        c.run(std::chrono::milliseconds(random.below(300)));
        const size_t other = 1 + away % 3;
        c.kill(other);
        c.restart(other);
        some(10);
      }
      REQUIRE(c.waitForCopies(3, 120s));
      changes.settle();
      REQUIRE(c.waitForCopies(3, 120s));
      changes.checkEqual();
    }
  }
}

// The in-sync report may be in flight: the MDS then lists the member until it gets another report.
TEST_CASE("who fails a change after it was announced is sent those that begin after it") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 1)));
  c.lose(3);
  c.waitForMap();
  c.mds.ignoreReports = true;
  c.restart(3);
  const GroupRef group = c.osd(1).service.groups().find({kPool, PgIndex{0}});
  REQUIRE(group);
  auto joiner = [&] {
    return group->joiners.contains(OsdId{3}) ? group->joiners.at(OsdId{3}) : nullptr;
  };
  REQUIRE(c.world.runUntil([&] { return joiner() && joiner()->announced; }, 30s));
  c.epoch = c.group().epoch;
  c.disk(3).failMutations.emplace(Errc::kNoSpace, "full");
  const auto failed = c.askLater(1, c.writeRequest(42, 0, bytesOf(kB, 2)));
  REQUIRE(c.world.runUntil([&] { return !joiner()->following; }, 1s));
  c.disk(3).failMutations.reset();
  const auto next = c.askLater(1, c.writeRequest(43, 0, bytesOf(kB, 3)));
  CHECK(c.world.runUntil([&] { return c.disk(3).chunks.contains(ChunkId{43}); }, 100ms));
  c.mds.ignoreReports = false;
  CHECK(c.waitFor({failed, next}));
  REQUIRE(c.waitForCopies(3));
  CHECK(c.everywhere(42, 0, kB) == bytesOf(kB, 2));
  CHECK(c.everywhere(43, 0, kB) == bytesOf(kB, 3));
}

TEST_CASE("a move leaves the last room of an OSD to clients") {
  TestCluster c(3);
  startMove(c, 100 * kMiB);
  c.run(1s);
  const uint64_t reads = c.disk(1).reads;
  c.run(20s);
  CHECK(c.disk(1).reads == reads);
  CHECK(c.writeUntilDone(43, 0, bytesOf(kB, 2)));
  CHECK(c.disk(3).blocks() == 0);
  REQUIRE(c.group().joining == std::vector{OsdId{3}});
  SUBCASE("the group is scrubbed meanwhile") {
    c.disk(2).chunks[kChunk].blocks[0].bytes[0] ^= 1;
    OutMessage m;
    m.body<schema::OsdRequest>().initScrub().setDeep(true);
    REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::ADMIN));
    c.run(5s);
    CHECK(c.osd(1).service.scrub().errorsRepaired == 1);
    setRoom(c, 3, kGiB);
  }
  SUBCASE("it goes on when there is room") {
    setRoom(c, 3, kGiB);
  }
  SUBCASE("it goes on when a copy is lost") {
    c.lose(2);
  }
  REQUIRE(c.waitForCopies(2));
  CHECK(c.disk(3).content(kChunk, 0, 8 * kB) == bytesOf(8 * kB, 1));
  CHECK(c.disk(3).content(ChunkId{43}, 0, kB) == bytesOf(kB, 2));
}

TEST_CASE("a joiner that waits for room gets the removals that it has missed") {
  TestCluster c(3);
  startMove(c, 100 * kMiB);
  c.run(1100ms);  // between two retries of the recovery, each of which makes the joiner follow
  c.disk(3).chunks[kChunk] = c.disk(1).chunks[kChunk];  // as if it had arrived in time
  REQUIRE(c.writeUntilDone(43, 0, bytesOf(kB, 2)));     // refused, so the joiner stops following
  OutMessage m = c.request();
  m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, 42);
  REQUIRE(c.ask(1, std::move(m), schema::Hello::Role::MDS));
  c.run(1s);
  REQUIRE(c.disk(3).blocks() == 8);
  c.run(30s);
  CHECK(c.disk(3).blocks() == 0);
  CHECK(c.group().joining == std::vector{OsdId{3}});
}

TEST_CASE("a nearly full OSD takes one moving group at a time") {
  TestCluster c(3);
  // A pool with a smaller id, whose group also moves to osd.3, and never arrives.
  Pool other = c.mds.map.pools[kPool];
  other.id = PoolId{0};
  other.replicas = other.minSize = 1;
  other.pgs[0].osds = {OsdId{9}};
  other.pgs[0].joining = {OsdId{3}};
  c.mds.map.pools[other.id] = other;
  OsdEntry& source = c.mds.map.osds[OsdId{9}] = c.mds.map.osds[OsdId{1}];
  source.id = OsdId{9};
  startMove(c, 200 * kMiB);
  c.run(5s);
  CHECK(c.disk(3).blocks() == 0);
  SUBCASE("the first move is over") {
    c.mds.map.pools.erase(other.id);
  }
  SUBCASE("the source of the first move goes down") {
    c.mds.map.osds[OsdId{9}].up = false;
  }
  c.mds.newEpoch();
  REQUIRE(c.waitForCopies(2));
  CHECK(c.disk(3).blocks() == 8);
}

TEST_CASE("a former member catches up without room for a move") {
  TestCluster c(3);
  REQUIRE(c.write(1, 42, 0, bytesOf(kB, 7)));
  REQUIRE(c.write(1, 42, kB, bytesOf(kB, 7)));
  startMove(c, 100 * kMiB);
  REQUIRE(c.waitForCopies(2));
  CHECK(c.disk(3).content(kChunk, 0, 8 * kB) == bytesOf(8 * kB, 1));
}
