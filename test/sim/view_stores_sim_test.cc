// The store of key-value and document views, on mounts that are killed or stopped at any moment.
#include <doctest/doctest.h>

#include "client/core/kernel_cache.h"
#include "client/views/documents/collection.h"
#include "client/views/kv/database.h"
#include "client/views/kv/feed.h"
#include "client/views/state_directory.h"
#include "test/sim/seeds.h"
#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {
namespace {

namespace kv = client::views::kv;
namespace documents = client::views::documents;

// A cluster whose two mounts have each opened the same store, database or collection.
template <class Opened>
class SharedView {
 public:
  explicit SharedView(uint64_t seed)
      : cluster(seed, {.osds = 1, .replicas = 1, .storeBytes = 48 * kMiB}) {
    for (size_t mount : {0, 1}) open(mount);
  }
  ~SharedView() {
    for (size_t mount : {0, 1}) kill(mount);
  }

  Opened& on(size_t mount) { return *opened_[mount]; }
  template <class T>
  Result<T> attempt(size_t mount, Task<Result<T>> task) {
    auto result = cluster.world.await(cluster.clientNode(mount), std::move(task));
    REQUIRE_MESSAGE(result, "the operation does not end");
    return std::move(*result);
  }
  template <class T>
  T must(size_t mount, Task<Result<T>> task) {
    auto result = attempt(mount, std::move(task));
    REQUIRE_MESSAGE(result, result.error().text());
    return std::move(result).value();
  }
  void restart(size_t mount) {
    kill(mount);
    open(mount);
  }

  // Sets the wall clocks, and waits for a keepalive of each mount.
  void setClocks(Duration mds, Duration first, Duration second) {
    cluster.mdsNode().reactor().simClock().setWallOffset(mds);
    cluster.clientNode(0).reactor().simClock().setWallOffset(first);
    cluster.clientNode(1).reactor().simClock().setWallOffset(second);
    cluster.world.run(5s);
  }

  SimCluster cluster;
  InodeId state;

 private:
  void open(size_t mount) {
    cluster.mount(mount);
    Env& env = cluster.clientEnv(mount);
    client::Filesystem& fs = cluster.fs(mount);
    state = must(mount, client::views::findOrMakeDirectory(fs, kRootInode, ".cairn", 0700, {})).ino;
    if constexpr (std::is_same_v<Opened, kv::Store>)
      opened_[mount].emplace(env, fs, state, client::Maker{}, nullptr, kv::LogSizes{600, 8 * kKiB});
    else if constexpr (std::is_same_v<Opened, kv::Database>)
      opened_[mount].emplace(env, fs, state, client::Maker{});
    else
      opened_[mount].emplace(env, fs, kRootInode, state, client::Maker{});
  }
  void kill(size_t mount) {
    SimNode& node = cluster.clientNode(mount);
    cluster.world.kill(node);
    CHECK(cluster.world.await(node, cluster.fs(mount).abandon()));
    CHECK(cluster.world.await(node, on(mount).close()));
    CHECK(cluster.world.drain(node));
    opened_[mount].reset();
    cluster.killMount(mount);
  }

  std::optional<Opened> opened_[2];
};

// ---- The store ----

constexpr kv::Feed kShortFeed{"feed", 'f', 1000};

// Transaction N sets one of 17 keys and erases another, so the whole state follows from N.
std::pair<std::string, std::string> slotsOf(uint64_t number) {
  return {"k" + std::to_string(number % 17), "k" + std::to_string((number * 5 + 3) % 17)};
}

Task<Result<void>> nextTransaction(kv::Transaction& t, uint64_t& number) {
  CO_TRY(co_await kv::Store::assign(kShortFeed.append(t, "\"op\":1"), number));
  t.put("n", std::to_string(number));
  t.put(slotsOf(number).first, std::to_string(number));
  t.erase(slotsOf(number).second);
  co_return {};
}

// Returns N, or kCorrupt if the keys are not those of N.
Task<Result<uint64_t>> verifiedCount(kv::Transaction& t) {
  auto count = co_await t.get("n");
  CO_TRY(count);
  const uint64_t last = std::stoull("0" + *count);
  kv::Entries model;
  for (uint64_t number = 1; number <= last; ++number) {
    model[slotsOf(number).first] = std::to_string(number);
    model.erase(slotsOf(number).second);
  }
  auto stored = co_await t.scan("k", "", SIZE_MAX);
  CO_TRY(stored);
  if (*stored != model) co_return fail(Errc::kCorrupt, "the keys differ from the model");
  co_return last;
}

Task<void> runTransactions(kv::Store& store, std::set<uint64_t>& acknowledged) {
  for (int i = 0; i < 6; ++i) {
    uint64_t number = 0;
    if (co_await store.write([&](kv::Transaction& t) { return nextTransaction(t, number); }))
      CHECK_MESSAGE(acknowledged.insert(number).second, "a version is given out twice");
    const uint64_t least = acknowledged.empty() ? 0 : *acknowledged.rbegin();
    const auto seen = co_await store.query<uint64_t>(verifiedCount);
    CHECK((seen ? *seen >= least : seen.error().code != Errc::kCorrupt));
  }
}

TEST_CASE("view store: transactions are serial across kills, stops and compactions") {
  forSeeds(2, [](uint64_t seed) {
    std::set<uint64_t> acknowledged;
    SharedView<kv::Store> view(seed);
    SimWorld& world = view.cluster.world;
    for (int round = 0; round < 4; ++round) {
      for (size_t mount : {0, 1, 0, 1})
        view.cluster.clientNode(mount).spawn(runTransactions(view.on(mount), acknowledged));
      const size_t victim = world.random().below(2);
      const size_t until = acknowledged.size() + world.random().below(16);
      REQUIRE(world.runUntil([&] { return acknowledged.size() >= until; }, 1min));
      world.run(std::chrono::microseconds(world.random().below(10'000)));
      if (round % 2 == 0) {
        view.restart(victim);
      } else {
        world.pause(view.cluster.clientNode(victim));
        world.run(10s);
        world.resume(view.cluster.clientNode(victim));
      }
      for (size_t mount : {0, 1}) REQUIRE(world.drain(view.cluster.clientNode(mount)));
    }
    view.restart(0);
    const uint64_t last = view.must(0, view.on(0).query<uint64_t>(verifiedCount));
    CHECK(last >= *acknowledged.rbegin());
    CHECK(view.attempt(0, view.cluster.fs(0).lookup(view.state, "manifest")));
    const std::string feed = view.must(0, kShortFeed.open(view.on(0))->read(0, kMiB));
    const uint64_t first = last + 1 - std::ranges::count(feed, '\n');
    CHECK(first > 1);
    CHECK(feed.starts_with("{\"seq\":" + std::to_string(first) + ","));
  });
}

Task<Result<kv::KeyPage>> listWithExpiredHidden(kv::Transaction& t) {
  auto keys = co_await kv::Keys::of(t);
  CO_TRY(keys);
  for (int i = 0; i < 20; ++i) CO_TRY(co_await keys->put("old" + std::to_string(i), "v", 1));
  CO_TRY(co_await keys->put("kept", "v", std::nullopt));
  keys->hideExpired();
  co_return co_await keys->page(0, 2);
}

TEST_CASE("view store: a listing leaves out expired keys that cannot be removed") {
  SharedView<kv::Store> view(1);
  kv::KeyPage page;
  view.must(0, view.on(0).write([&](kv::Transaction& t) {
    return kv::Store::assign(listWithExpiredHidden(t), page);
  }));
  CHECK(page.keys == std::vector<std::string>{"kept"});
}

TEST_CASE("view store: keys expire by the clock of the MDS") {
  SharedView<kv::Database> view(1);
  const auto put = [&](size_t mount, const std::string& key) {
    uint64_t version = 0;
    view.must(mount, view.on(mount).write([&](kv::Keys& keys) {
      return kv::Store::assign(keys.put(key, "v", keys.transaction.nowMs() + 10'000), version);
    }));
  };
  const auto exists = [&](size_t mount, const std::string& key) {
    const auto find = [&](kv::Keys& keys) { return keys.find(key); };
    return view.must(mount, view.on(mount).query<kv::KeyInfo>(find)).exists();
  };
  view.setClocks(0h, -2h, 0h);
  put(0, "from behind");
  CHECK(exists(1, "from behind"));
  put(1, "key");
  view.setClocks(0h, 2h, -2h);
  CHECK(exists(0, "key"));
  view.cluster.world.run(6s);
  CHECK_FALSE(exists(1, "key"));
}

// ---- Collections ----

using SharedCollection = SharedView<documents::Collection>;
using Texts = std::map<std::string, std::string>;  // by name; empty: a removal

Task<Result<void>> commitTexts(documents::Collection& collection, Texts texts) {
  std::vector<documents::Change> changes;
  for (const auto& [name, text] : texts) {
    changes.push_back({.name = name, .metadata = {.mode = 0644}});
    if (!text.empty()) changes.back().text = text;
  }
  co_return co_await collection.commit(changes, {});
}

// Reads the documents from their files. Checks that the index of the field "v" agrees.
Texts textsOn(SharedCollection& view, size_t mount) {
  const auto totals = view.must(mount, view.on(mount).settle());
  client::Filesystem& fs = view.cluster.fs(mount);
  Texts texts;
  for (const auto& entry : view.must(mount, client::views::namesIn(fs, kRootInode))) {
    if (!documents::isDocumentName(entry.name)) continue;
    const std::string text = view.must(mount, documents::readFile(fs, entry.ino)).text;
    const std::string path = ".by/v/" + text.substr(5, 1) + "/" + entry.name;
    CHECK(view.must(mount, view.on(mount).query<uint64_t>(
                               [&](documents::Catalog& c) { return c.sequenceAt(path); })) != 0);
    texts[entry.name] = text;
  }
  CHECK(totals.documents == texts.size());
  return texts;
}

TEST_CASE("view store: a batch of documents is whole, wherever its writer stops or dies") {
  const std::string one = R"({"v":1})", two = R"({"v":2})", three = R"({"v":3})";
  const Texts before{{"a.json", one}, {"b.json", one}, {"c.json", one}};
  const Texts batch{{"a.json", two}, {"b.json", two}, {"c.json", ""}};
  const Texts after{{"a.json", two}, {"b.json", two}};
  const Texts later{{"a.json", three}, {"b.json", three}, {"c.json", three}};
  SharedCollection view(1);
  SimWorld& world = view.cluster.world;
  view.must(0, commitTexts(view.on(0), {{".settings.json", R"({"index":["v"]})"}}));
  view.must(0, commitTexts(view.on(0), before));
  const TimePoint start = world.now();
  view.must(0, commitTexts(view.on(0), batch));
  const Duration whole = world.now() - start;
  const auto moments = static_cast<int>(numberOf("CAIRN_SEEDS").value_or(12));
  std::set<Texts> outcomes;
  for (int moment = 1; moment <= moments; ++moment) {
    CAPTURE(moment);
    view.must(0, commitTexts(view.on(0), before));
    const auto late = view.cluster.clientNode(0).start(commitTexts(view.on(0), batch));
    world.run(whole * moment / moments);
    const bool dies = moment % 2 == 0;
    dies ? view.restart(0) : world.pause(view.cluster.clientNode(0));
    world.run(100ms);
    const Texts seen = *outcomes.insert(textsOn(view, 1)).first;
    view.must(1, commitTexts(view.on(1), later));
    if (!dies) world.resume(view.cluster.clientNode(0));
    REQUIRE(world.runUntil([&] { return late->has_value(); }, 1min));
    // Only a batch that was not committed before may follow the later one.
    CHECK(textsOn(view, 0) == (seen == before && **late ? after : later));
  }
  CHECK(outcomes == std::set{before, after});
  client::Filesystem& fs = view.cluster.fs(0);
  const InodeId staged = view.must(0, fs.lookup(view.state, "staged")).ino;
  CHECK(view.must(0, client::views::namesIn(fs, staged)).empty());
}

TEST_CASE("view store: one wrong clock removes no document") {
  SharedCollection view(1);
  const Texts texts{{"a.json", R"({"v":1})"}};
  view.must(0, commitTexts(view.on(0), {{".settings.json", R"({"index":["v"],"ttl":"1h"})"}}));
  view.setClocks(0h, -2h, 0h);
  view.must(0, commitTexts(view.on(0), texts));
  CHECK(textsOn(view, 1) == texts);
  view.must(1, commitTexts(view.on(1), texts));
  view.setClocks(0h, 2h, 0h);
  CHECK(textsOn(view, 0) == texts);
  view.setClocks(2h, 0h, 0h);
  CHECK(textsOn(view, 0) == texts);
  view.setClocks(2h, 2h, 0h);
  CHECK(textsOn(view, 0).empty());
}

TEST_CASE("view store: a mount writes again after its session has expired in an append") {
  SharedCollection view(1);
  SimWorld& world = view.cluster.world;
  const Texts texts{{"a.json", "1"}};
  view.must(0, commitTexts(view.on(0), texts));
  client::Filesystem& fs = view.cluster.fs(0);
  const client::Attr log = view.must(0, fs.lookup(view.state, "log.1"));
  const auto late = view.cluster.clientNode(0).start(commitTexts(view.on(0), texts));
  // The record is on the OSD, and its size is not committed.
  const client::KernelFiles& files = fs.kernelCache().files();
  REQUIRE(world.runUntil([&] { return files.sizeDoubt(log.ino).size > log.size; }, 1s));
  world.pause(view.cluster.clientNode(0));
  view.must(1, commitTexts(view.on(1), texts));
  world.resume(view.cluster.clientNode(0));
  REQUIRE(world.runUntil([&] { return late->has_value(); }, 1min));
  CHECK_FALSE(**late);
  view.must(0, commitTexts(view.on(0), texts));
}

void fillPool(SharedCollection& view) {
  client::Filesystem& fs = view.cluster.fs(0);
  const auto filler =
      view.must(0, fs.create(kRootInode, "filler", 0600, {}, O_WRONLY | O_DSYNC | O_APPEND));
  for (const size_t size : {kMiB, 64 * kKiB, 4 * kKiB}) {
    Buffer bytes = view.cluster.clientEnv(0).buffers.get(size);
    std::memset(bytes.data(), 'x', size);
    while (view.attempt(0, fs.write(filler.handle, 0, bytes))) continue;
  }
  REQUIRE(view.cluster.world.await(view.cluster.clientNode(0), fs.release(filler.handle)));
}

TEST_CASE("view store: a full pool refuses a save, and lets documents be removed") {
  SharedCollection view(1);
  const std::string small = R"({"v":1})";
  view.must(0, commitTexts(view.on(0), {{".settings.json", R"({"index":["v"]})"}}));
  Texts removed;  // their records do not fit into the last block of the log
  for (char c = 'b'; c < 'k'; ++c) removed[std::string(240, c) + ".json"] = small;
  view.must(0, commitTexts(view.on(0), removed));
  view.must(0, commitTexts(view.on(0), {{"a.json", small}}));
  client::Filesystem& fs = view.cluster.fs(0);
  for (const auto& [name, text] : removed)  // so that a removal frees no room
    view.must(0, fs.link(view.must(0, fs.lookup(kRootInode, name)).ino, kRootInode, name + "~"));
  fillPool(view);
  const auto refused = view.attempt(0, commitTexts(view.on(0), {{"a.json", R"({"v":2})"}}));
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Errc::kNoSpace);
  const InodeId staged = view.must(0, fs.lookup(view.state, "staged")).ino;
  for (const auto& [name, text] : removed) {
    // The other mount has read the whole log before the first note is made.
    if (view.must(0, client::views::namesIn(fs, staged)).empty()) view.must(1, view.on(1).settle());
    view.must(0, view.on(0).remove(name, {}));
  }
  CHECK(view.must(0, view.on(0).settle()).documents > 1);  // the catalog is behind
  view.cluster.world.run(10s);                             // this mount gives up
  view.must(0, fs.unlink(kRootInode, "filler"));
  view.cluster.world.run(30s);
  view.must(1, view.on(1).settle());
  view.cluster.world.run(10s);
  CHECK(textsOn(view, 1) == Texts{{"a.json", small}});
}

TEST_CASE("view store: all documents expire in a full pool, and one that is saved again stays") {
  SharedCollection view(1);
  SimWorld& world = view.cluster.world;
  client::Filesystem& fs = view.cluster.fs(0);
  const std::string small = R"({"v":1})";
  view.must(0, commitTexts(view.on(0), {{".settings.json", R"({"index":["v"],"ttl":"1h"})"}}));
  Texts old;  // more than one step removes
  for (int i = 0; i < 520; ++i) old[std::to_string(i) + ".json"] = small;
  view.must(0, commitTexts(view.on(0), old));
  for (const auto& [name, text] : old)  // so that a removal frees no room
    view.must(0, fs.link(view.must(0, fs.lookup(kRootInode, name)).ino, kRootInode, name + "~"));
  view.setClocks(30min, 30min, 30min);
  view.must(0, commitTexts(view.on(0), {{"young.json", small}}));
  fillPool(view);
  view.setClocks(70min, 70min, 70min);
  CHECK(view.must(0, view.on(0).settle()).documents == old.size() + 1);  // the catalog is behind
  world.run(20s);
  const auto names = view.must(0, client::views::namesIn(fs, kRootInode));
  CHECK(std::ranges::count_if(names, documents::isDocumentName, &client::DirEntry::name) == 1);

  view.must(0, fs.unlink(kRootInode, "filler"));
  world.run(30s);
  view.must(1, commitTexts(view.on(1), {{"0.json", small}, {"99.json", small}}));
  view.must(0, view.on(0).settle());
  world.run(10s);
  CHECK(textsOn(view, 1) == Texts{{"0.json", small}, {"99.json", small}, {"young.json", small}});
}

}  // namespace
}  // namespace cairn::sim::test
