// A member that joins stores each shared block once, and holds the same bytes as the others.
#include "test/unit/osd/service/stripes_harness.h"

namespace cairn::osd::test::sharer_test {

constexpr uint32_t kBlocks = 48;

// A file of one chunk with snapshots: each generation is a clone of the one before, then changed.
struct Generations {
  TestCluster& c;
  Draws random;
  std::map<uint64_t, Model> chunks = {};

  Model& live() { return chunks.rbegin()->second; }
  void begin(uint32_t from = 0, uint32_t blocks = kBlocks) {
    chunks.try_emplace(1, c, 1, kBlocks).first->second.write(from * kB, blocks * kB, 1);
  }
  void clone() {
    const Model& old = live();
    const uint64_t id = old.chunk + 1;
    Result<uint64_t> done = fail(Errc::kStaleEpoch);
    while (!done && done.error().code == Errc::kStaleEpoch) {
      REQUIRE(c.readUntilDone(old.chunk, 0, kB));  // follows the map
      done = c.clone(c.primary(), old.chunk, 0, id, 0, kChunkSize);
    }
    REQUIRE_MESSAGE(done, done.error().text());
    chunks.try_emplace(id, c, id, kBlocks).first->second.bytes = old.bytes;
  }
  void change(Model& chunk) {
    const auto offset = random(kBlocks) * kB;
    chunk.write(offset, kB, 2 + random(1 << 20));
  }
  void add(int count) {
    for (int i = 0; i < count; ++i) {
      clone();
      change(live());
      change(live());
    }
  }
  void remove(uint64_t id) {
    OutMessage m = c.request();
    m.body<schema::OsdRequest>().initRemove().initChunks(1).set(0, id);
    REQUIRE(c.ask(c.primary(), std::move(m), schema::Hello::Role::MDS));
    chunks.erase(id);
  }
  void check() {
    for (auto& [id, model] : chunks) {
      model.check();
      if (c.mds.map.pools[kPool].erasureCoded())
        checkWords(c, id, kBlocks / layoutOf(c).data);
      else
        CHECK(c.everywhere(id, 0, kBlocks * kB) == model.bytes);
    }
    for (size_t i = 1; i <= c.group().osds.size(); ++i) CHECK(c.disk(i).violations == 0);
  }
};

size_t used(const FakeDisk& disk) {
  std::set<uint64_t> places;
  for (const auto& [id, chunk] : disk.chunks)
    for (const auto& [at, block] : chunk.blocks)
      if (!isStaged(id)) places.insert(*block.place);
  return places.size();
}

void replaceDisk(TestCluster& c, size_t osd) {
  c.lose(osd);
  c.disk(osd).chunks.clear();
  c.disk(osd).removals.clear();
  c.disk(osd).groups.clear();
  c.restart(osd);
}

TEST_CASE("sharing: each replaced disk holds as many blocks as before") {
  TestCluster copies(3), three(TestCluster::Stripes{2, 1, 4}), six(kSix);
  for (TestCluster* c : {&copies, &three, &six}) {
    const size_t width = c->group().osds.size();
    Generations file{*c, Draws(width)};
    file.begin();
    file.add(5);
    file.remove(1);  // the original
    file.remove(3);
    c->run(3s);
    for (size_t osd = 1; osd <= width; ++osd) {
      CAPTURE(width);
      CAPTURE(osd);
      const size_t before = used(c->disk(osd));
      replaceDisk(*c, osd);
      REQUIRE(c->waitForCopies(width));
      CHECK(used(c->disk(osd)) == before);
    }
    file.check();
  }
}

TEST_CASE("sharing: blocks stay shared that the primary's shard has no part of") {
  TestCluster c(TestCluster::Stripes{2, 1, 4});
  Generations file{c, Draws(1)};
  file.begin(4, 4);  // on shard 1 alone
  file.clone();
  rest(c);
  for (size_t osd : {3, 2}) {
    replaceDisk(c, osd);
    REQUIRE(c.waitForCopies(3));
    CHECK(used(c.disk(osd)) == 4);
  }
  file.check();
}

TEST_CASE("sharing: a member that returns clones its own blocks, and they are not read") {
  TestCluster copies(3), stripes(TestCluster::Stripes{2, 2, 4});
  for (TestCluster* c : {&copies, &stripes}) {
    const size_t last = c->group().osds.size();
    Generations file{*c, Draws(2)};
    file.begin();
    c->run(3s);
    REQUIRE(c->writeUntilDone(99, 0, bytesOf(kB, 1)));  // tells that the file is committed
    c->lose(last);
    file.add(3);
    c->run(3s);
    const uint64_t read = c->disk(1).blocksRead;
    c->restart(last);
    REQUIRE(c->waitForCopies(last));
    CHECK(used(c->disk(last)) == used(c->disk(last - 1)));
    if (c == &copies) CHECK(c->disk(1).blocksRead - read < kBlocks);
    file.check();
  }
}

TEST_CASE("sharing: a clone to other offsets stays shared") {
  TestCluster c(3);
  const auto data = bytesOf(8 * kB, 1);
  REQUIRE(c.writeUntilDone(7, 0, data));
  REQUIRE(c.clone(1, 7, 0, 5, 1020 * kB, 8 * kB));
  REQUIRE(c.clone(1, 7, 0, 9, 2044 * kB, 8 * kB));
  replaceDisk(c, 3);
  REQUIRE(c.waitForCopies(3));
  CHECK(used(c.disk(3)) == 8);
  CHECK(c.everywhere(7, 0, 8 * kB) == data);
  CHECK(c.everywhere(9, 2044 * kB, 8 * kB) == data);
}

TEST_CASE("sharing: chunks are cloned and changed, and the joiner dies, while it joins") {
  for (uint64_t seed = 1; seed <= seeds(6); ++seed) {
    CAPTURE(seed);
    const auto c = seed % 2 == 0
                       ? std::make_unique<TestCluster>(4, seed)
                       : std::make_unique<TestCluster>(TestCluster::Stripes{2, 2, 4}, seed);
    Generations file{*c, Draws(seed)};
    file.begin();
    file.add(3);
    const size_t osd = 2 + file.random(3);
    c->disk(osd).delay = 3ms;
    replaceDisk(*c, osd);
    REQUIRE(c->world.runUntil([&] { return !c->disk(osd).chunks.empty(); }, 30s));
    for (int step = 0; step < 5; ++step) {
      file.add(1);
      file.change(file.chunks.at(1 + file.random(4)));
      if (file.random(6) != 0) continue;
      c->lose(osd);
      c->restart(osd);
    }
    REQUIRE(c->waitForCopies(4));
    file.check();
    const size_t unshared = seed % 2 == 0 ? kBlocks : kBlocks / 2;  // one generation
    CHECK(used(c->disk(osd)) < used(c->disk(osd == 4 ? 3 : 4)) + unshared / 2);
  }
}

TEST_CASE("sharing: the index keeps the last name of each place") {
  PlaceIndex index;
  index.add(ChunkId{1}, {{0, 10, 100, true}});
  index.add(ChunkId{2}, {{50, 2, 104, true}});
  std::vector<std::array<uint64_t, 4>> found;
  index.find({20, 12, 102, true}, [&](BlockRange blocks, ChunkId chunk, uint32_t first) {
    found.push_back({blocks.from, blocks.to, chunk.value, first});
  });
  CHECK(found == decltype(found){{20, 22, 1, 2}, {22, 24, 2, 50}, {24, 28, 1, 6}});
}

}  // namespace cairn::osd::test::sharer_test
