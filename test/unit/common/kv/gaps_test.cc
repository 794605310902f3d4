#include "common/kv/gaps.h"

#include <doctest/doctest.h>

#include <set>

#include "common/sim/sim_world.h"
#include "leveldb/write_batch.h"

namespace cairn::gaps_test {

std::string numbered(uint64_t n) {
  return "m" + std::to_string(100'000 + n);
}

// The keys "a" and "z", and many deleted keys between them.
struct Emptied {
  static constexpr uint64_t kDeleted = 4000;
  static constexpr uint64_t kCheap = kDeleted / 8;

  Emptied() {
    KvBatch batch;
    for (uint64_t n = 0; n < kDeleted; ++n) {
      batch.put(numbered(n), "");
      batch.del(numbered(n));
    }
    REQUIRE(kv->write(batch));
    set("a", true);
    set("z", true);
  }
  void set(const std::string& key, bool present) {
    KvBatch batch;
    if (present) {
      batch.put(key, "");
      model.insert(key);
    } else {
      batch.del(key);
      model.erase(key);
    }
    REQUIRE(kv->write(batch));
  }
  // Checks the keys from `from` on, and returns the number of comparisons.
  uint64_t scan(const std::string& from = "") {
    const uint64_t before = keyComparisons();
    std::vector<std::string> keys;
    const auto it = kv->iterate();
    for (it->seek(from); it->valid(); it->next()) keys.emplace_back(it->key());
    REQUIRE(keys == std::vector(model.lower_bound(from), model.end()));
    return keyComparisons() - before;
  }

  sim::SimWorld world{1};
  sim::SimNode& node = world.addNode("host");
  std::unique_ptr<Kv> kv = node.env().kv.open(node.reactor(), "/db", {}).value();
  std::set<std::string> model;
};

TEST_CASE_FIXTURE(Emptied, "kv gaps: only the first scan steps over deleted keys") {
  SUBCASE("before a key") {}
  SUBCASE("at the end") {
    set("z", false);
  }
  CHECK(scan() >= kDeleted);
  CHECK(scan() < kCheap);
  CHECK(scan(numbered(7)) < kCheap);
  for (uint64_t n = 0; n < kDeleted; n += 100) {
    set(numbered(n), true);
    CHECK(scan() < kCheap);
    set(numbered(n), false);
    CHECK(scan() < kCheap);
  }
}

TEST_CASE_FIXTURE(Emptied, "kv gaps: an older iterator neither uses nor reports gaps") {
  const auto without = kv->iterate();
  set("n", true);
  without->seek("b");
  CHECK(without->key() == "z");
  scan("b");
  const auto with = kv->iterate();
  set("n", false);
  scan("b");
  with->seek("b");
  CHECK(with->key() == "n");
}

TEST_CASE("kv gaps: random changes hide no key") {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    Emptied store;
    store.set("z", seed % 2 == 0);
    SeededRandom random(seed);
    const auto anyKey = [&] {  // some have no possible key between them
      const std::string key = numbered(random.below(4) * 1300);
      return key + std::string(random.below(3), '\0');
    };
    for (int step = 0; step < 300; ++step) {
      const std::string key = anyKey();
      store.set(key, random.below(3) == 0);
      store.scan(anyKey());
    }
  }
}

TEST_CASE("kv gaps: their number is bounded, and a gap in use stays") {
  KeyGaps gaps;
  gaps.add("a", "z");
  leveldb::WriteBatch batch;
  for (uint64_t n = 0; n < 2 * KeyGaps::kMaxGaps; ++n) batch.Put(numbered(n), "");
  gaps.written(batch);
  REQUIRE(gaps.size() == 1);
  CHECK(*gaps.endOf("a") == numbered(0));
}

}  // namespace cairn::gaps_test
