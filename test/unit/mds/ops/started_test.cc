#include <map>
#include <set>

#include "mds/state/keys.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

constexpr int64_t kYear2020 = 1'577'836'800, kNsPerSec = 1'000'000'000;

Answer start(Mds& mds, int64_t seconds) {
  return mds.run([](auto m) { m.setStarted(); }, {.timeNs = (kYear2020 + seconds) * kNsPerSec});
}

}  // namespace

TEST_CASE("started: ids of chunks and sessions and the epoch jump with the clock") {
  Mds mds;
  auto f = mds.file("f");
  CHECK(mds.alloc(f, 0, 1).ok());
  const uint64_t before = mds->nextChunk().value;
  constexpr int64_t kAt = 200'000'000;
  CHECK(start(mds, kAt).ok());
  CHECK(mds->nextChunk().value == uint64_t{kAt} << 20);
  CHECK(mds->map().epoch.value == kAt);
  CHECK(mds.session() == uint64_t{kAt} << 16);
  CHECK(mds->foreignChunks()->intervals() ==
        std::map<uint64_t, uint64_t>{{before, uint64_t{kAt} << 20}});
  SUBCASE("a start without new chunks makes the gap longer") {
    CHECK(start(mds, kAt + 5).ok());
    CHECK(mds->foreignChunks()->intervals() ==
          std::map<uint64_t, uint64_t>{{before, uint64_t{kAt + 5} << 20}});
  }
  SUBCASE("ids that were given out are in no gap") {
    CHECK(mds.alloc(f, 1, 1).ok());
    const uint64_t used = mds.chunks(f)[1].id.value;
    CHECK(start(mds, kAt + 5).ok());
    mds.reopen();
    CHECK_FALSE(mds->foreignChunks()->contains(used));
    CHECK(mds->foreignChunks()->contains(used + 1));
    CHECK(mds->foreignChunks()->contains(used - 1));
  }
  SUBCASE("a clock that was set back takes nothing back") {
    const uint64_t next = mds->nextChunk().value;
    CHECK(start(mds, 5).ok());
    CHECK(mds->nextChunk().value == next);
    CHECK(mds->map().epoch.value == kAt + 1);
  }
}

TEST_CASE("started: an old copy gives out nothing that was given out since") {
  Mds mds, copy;
  for (Mds* m : {&mds, &copy}) CHECK(start(*m, 1000).ok());
  std::set<uint64_t> used;
  auto f = mds.file("f");
  CHECK(mds.alloc(f, 0, 100).ok());
  for (const auto& c : mds.chunks(f)) used.insert(c.id.value);
  const uint64_t session = mds.session();
  CHECK(start(copy, 1001).ok());
  auto g = copy.file("g");
  CHECK(copy.alloc(g, 0, 100).ok());
  for (const auto& c : copy.chunks(g)) CHECK_FALSE(used.contains(c.id.value));
  CHECK(copy.session() > session);
  CHECK(copy->map().epoch > mds->map().epoch);
}

TEST_CASE("started: groups may still be placed anew as long as no chunk was given out") {
  Mds mds(1, {}, 2);
  CHECK(start(mds, 1000).ok());
  mds.reopen();
  CHECK(mds.addOsd(77).ok());
  CHECK_FALSE(mds->map().pool(PoolId(1))->pgs[0].osds.empty());
  const auto first = mds->map().pool(PoolId(1))->pgs;
  for (uint64_t uuid = 100; uuid < 104; ++uuid) CHECK(mds.addOsd(uuid).ok());
  for (const auto& group : mds->map().pool(PoolId(1))->pgs) CHECK(group.joining.empty());
  auto f = mds.file("f");
  CHECK(mds.alloc(f, 0, 1).ok());
  CHECK(mds.addOsd(200).ok());
  bool joins = false;
  for (const auto& group : mds->map().pool(PoolId(1))->pgs) joins = joins || !group.joining.empty();
  CHECK(joins);
}

TEST_CASE("started: an iterator that leaves the dentries stops before the garbage queue") {
  Mds mds;
  REQUIRE(start(mds, 5).ok());
  const auto f = mds.file("f");
  REQUIRE(mds.alloc(f, 0, 1).ok());
  REQUIRE(mds.unlink("f").ok());
  REQUIRE(mds.garbage().size() == 1);
  const auto newest = mds.dir("newest");
  mds.reopen();
  auto it = mds.kv().iterate();
  it->seek(keys::dentries(newest));
  REQUIRE(it->valid());
  CHECK(it->key() < keys::garbage(0));
}

TEST_CASE("started: old copies skip ids although an earlier start had a future date") {
  constexpr int64_t kNow = 200'000'000, kYear = 365 * 86400;
  for (int64_t ahead : {int64_t{3600}, 2 * kYear, 100 * kYear}) {
    CAPTURE(ahead);
    // The original, and two restores of one dump of it.
    Mds mds, first, second;
    uint64_t chunk = 0, session = 0;
    int64_t now = kNow;
    for (Mds* m : {&mds, &first, &second}) {
      REQUIRE(start(*m, kNow + ahead).ok());
      now += 10;
      if (m != &mds) {
        REQUIRE(
            m->run([](auto c) { c.setMapLost(); }, {.timeNs = (kYear2020 + now) * kNsPerSec}).ok());
        CHECK((*m)->foreignChunks()->contains(chunk));
      }
      const auto f = m->file("f");
      REQUIRE(m->alloc(f, 0, 100).ok());
      CHECK(m->chunks(f).front().id.value > chunk);
      CHECK(m->session() > session);
      chunk = m->chunks(f).back().id.value;
      session = m->session();
      CHECK(chunk < uint64_t{1} << 56);
    }
  }
}
