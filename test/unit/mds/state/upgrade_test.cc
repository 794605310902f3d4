// Upgrade of a format 3 database to the current format, with failures on the way.
#include "mds/state/codec.h"
#include "mds/state/keys.h"
#include "mds/state/records.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

// Converts to format 3: no records of group targets, and only the pool in chunk records.
void makeOld(Kv& kv) {
  KvBatch batch;
  auto it = kv.iterate();
  for (it->seek(""); it->valid(); it->next()) {
    const std::string_view key = it->key();
    if (key.starts_with("Mt")) batch.del(key);
    if (key[0] == keys::kChunk || key[0] == keys::kGarbage) {
      auto chunk = decodeChunk(key, it->value());
      REQUIRE(chunk.has_value());
      batch.put(key, Encoder().u8(1).varint(chunk->id.value).varint(chunk->pool.value).take());
    }
    if (key != "N") continue;
    std::string counters(it->value());
    counters[0] = 3;
    batch.put(key, counters);
  }
  REQUIRE(kv.write(batch).has_value());
}

// Wraps a database that it does not own, and fails after `writes` writes.
class Failing final : public Kv {
 public:
  Failing(Kv& kv, int writes) : kv_(kv), writes_(writes) {}
  Result<std::string> get(std::string_view key) override { return kv_.get(key); }
  Result<void> write(KvBatch& batch, bool durable) override {
    if (writes_-- <= 0) return fail(Errc::kIo);
    return kv_.write(batch, durable);
  }
  std::unique_ptr<KvIterator> iterate() override { return kv_.iterate(); }
  Task<Result<void>> sync() override { return kv_.sync(); }

 private:
  Kv& kv_;
  int writes_;
};

}  // namespace

TEST_CASE("upgrade: everything is as it was, however often it is interrupted") {
  Mds mds(7, {}, 3);
  CHECK(mds.createPool("other", 2).ok());
  for (const char* name : {"a", "b", "c", "d", "e"}) {
    const InodeId file = mds.file(name);
    for (uint32_t at = 0; at < 2048; at += 1024) CHECK(mds.alloc(file, at, 1024).ok());
  }
  CHECK(mds.unlink("b").ok());
  CHECK(mds.alloc(mds.file("gone"), 0, 2).ok());
  CHECK(mds.unlink("gone").ok());
  const std::string today = mds.records();
  REQUIRE_FALSE(mds.garbage().empty());
  makeOld(mds.kv());
  REQUIRE(mds.records() != today);

  int interrupted = 0;
  for (bool done = false; !done; ++interrupted) {
    auto opened = StateMachine::open(std::make_unique<Failing>(mds.kv(), interrupted % 2));
    REQUIRE(opened.has_value());
    auto upgraded = (*opened)->upgrade();
    done = upgraded.has_value();
    if (done)
      CHECK(*upgraded);
    else
      CHECK(upgraded.error().code == Errc::kIo);
  }
  CHECK(interrupted > 4);
  CHECK(mds.records() == today);
  mds.reopen();
  CHECK_FALSE(*mds->upgrade());
  CHECK(mds.addOsd(99).ok());
}

TEST_CASE("upgrade: what the older program had in its log is left to it") {
  Mds mds;
  makeOld(mds.kv());
  mds.reopen();
  auto message = command([](auto m) { m.initOsdsLost(0); }, {.timeNs = 1});
  const schema::Command::Reader reader = message->getRoot<schema::Command>().asReader();
  const LogIndex next(mds->applied().value + 1);
  auto applied = mds->apply(next, {&reader, 1});
  REQUIRE_FALSE(applied.has_value());
  CHECK(applied.error().code == Errc::kVersion);
  mds.reopen();
  CHECK(*mds->upgrade());
  CHECK(mds->apply(next, {&reader, 1}).has_value());
}

TEST_CASE("upgrade: a group that was moving goes on, and nobody who is in sync leaves for it") {
  Mds mds(4, {}, 3);
  auto f = mds.file("f");
  CHECK(mds.alloc(f, 0, 1).ok());
  CHECK(mds.osdIn(2, false).ok());
  auto members = [&] {
    Members all = mds.targets();
    for (auto& group : all) std::ranges::sort(group);
    return all;
  };
  const Members before = members();
  makeOld(mds.kv());
  mds.reopen();
  CHECK(*mds->upgrade());
  CHECK(members() == before);
}
