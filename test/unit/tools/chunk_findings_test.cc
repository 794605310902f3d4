// How fsck classifies a chunk.
#include "tools/cairn/chunk_findings.h"

#include <doctest/doctest.h>

#include "common/base/units.h"

using namespace cairn;
using namespace cairn::tools;

namespace {

constexpr ChunkId kChunk{77};
constexpr PoolId kPool{1};

// Pool 1 of four groups with two copies each, on OSDs 1 and 2 of three.
ClusterMap twoOfThree() {
  ClusterMap map;
  for (uint32_t id = 1; id <= 3; ++id) {
    OsdEntry& osd = map.osds[OsdId(id)];
    osd.id = OsdId(id);
    osd.up = osd.in = true;
  }
  Pool& pool = map.pools[kPool];
  pool.id = kPool;
  pool.replicas = 2;
  pool.pgs.resize(4);
  for (auto& pg : pool.pgs) pg.osds = {OsdId(1), OsdId(2)};
  return map;
}

struct Scene {
  ClusterMap map = twoOfThree();
  std::set<OsdId> asked = {OsdId(1), OsdId(2), OsdId(3)};
  KnownChunk file{kChunk, InodeId(9), 0, kPool};

  PgIndex group() { return map.pool(kPool)->pgOf(kChunk); }
  PlacementGroup& lists() { return map.pools[kPool].pgs[group().value]; }
  // Returns the findings, as text, for a chunk stored on `osds`.
  std::string judge(const KnownChunk* known, std::initializer_list<uint32_t> osds) {
    std::vector<StoredChunk> stored;
    for (uint32_t id : osds) stored.push_back({OsdId(id), kPool, group(), ChunkVersion(5)});
    return words(known, stored);
  }
  std::string words(const KnownChunk* known, const std::vector<StoredChunk>& stored) {
    std::string out;
    for (const auto& f : judgeChunk(map, asked, kChunk, known, stored)) {
      CHECK(f.chunk == kChunk);
      CHECK(!f.text.empty());
      out += (out.empty() ? "" : ", ") + std::string(troubleName(f.trouble));
    }
    return out;
  }
};

}  // namespace

TEST_CASE("a chunk of a file is held by all who are in sync") {
  Scene s;
  CHECK(s.judge(&s.file, {1, 2}).empty());
  CHECK(s.judge(&s.file, {1}) == "differs");
  CHECK(s.judge(&s.file, {2}) == "differs");
  s.asked.erase(OsdId(2));  // down: its contents are unknown
  CHECK(s.judge(&s.file, {1}).empty());
}

TEST_CASE("members that are joining are not judged") {
  Scene s;
  s.lists().osds = {OsdId(1)};
  s.lists().joining = {OsdId(2)};
  CHECK(s.judge(&s.file, {1}).empty());
  CHECK(s.judge(&s.file, {1, 2}).empty());
  CHECK(s.judge(nullptr, {2}).empty());
}

TEST_CASE("a chunk that nobody knows is leaked where it would be served") {
  Scene s;
  CHECK(s.judge(nullptr, {1, 2}) == "leaked");
  CHECK(s.judge(nullptr, {2}) == "leaked");
  CHECK(s.judge(nullptr, {3}) == "stray");
}

TEST_CASE("what is in the garbage queue may be anywhere") {
  Scene s;
  const KnownChunk garbage{kChunk, InodeId(), 0, kPool};
  CHECK(s.judge(&garbage, {1, 2}).empty());
  CHECK(s.judge(&garbage, {2, 3}).empty());
}

TEST_CASE("only of a group that is whole others hold nothing") {
  Scene s;
  CHECK(s.judge(&s.file, {1, 2, 3}) == "stray");
  CHECK(s.judge(&s.file, {3}) == "stray");
  s.lists().joining = {OsdId(2)};
  s.lists().osds = {OsdId(1), OsdId(4)};
  CHECK(s.judge(&s.file, {1, 3}).empty());  // it keeps its copy until the others have theirs
}

TEST_CASE("a chunk that was written is lost when nobody who is in sync has it") {
  Scene s;
  CHECK(s.judge(&s.file, {}).empty());  // made ahead of the writer
  s.file.written = true;
  CHECK(s.judge(&s.file, {}) == "lost");
  CHECK(s.judge(&s.file, {1, 2}).empty());
  CHECK(s.judge(&s.file, {1}) == "differs");
  CHECK(s.judge(&s.file, {3}) == "lost, stray");
  const KnownChunk garbage{kChunk, InodeId(), 0, kPool, true};
  CHECK(s.judge(&garbage, {}).empty());
  s.asked.erase(OsdId(2));  // osd.2 may have the chunk
  CHECK(s.judge(&s.file, {}).empty());
}

TEST_CASE("a chunk has no more blocks than its file, unless somebody may be writing it") {
  Scene s;
  auto judge = [&](uint32_t blocks) {
    return s.words(&s.file, {{OsdId(1), kPool, s.group(), ChunkVersion(5), blocks},
                             {OsdId(2), kPool, s.group(), ChunkVersion(5), 3}});
  };
  CHECK(judge(9).empty());
  s.file.blocks = 3;
  CHECK(judge(3).empty());
  CHECK(judge(4) == "wrong length");
  // A stripe of two data shards with units of two blocks: the rest of the last one may be there.
  Pool& pool = s.map.pools[kPool];
  pool.replicas = 0;
  pool.ecData = 2;
  pool.ecParity = 1;
  pool.stripeUnit = 2 * kBlockSize;
  s.lists().shards = {{OsdId(1), 0}, {OsdId(2), 2}};
  auto ofShards = [&](uint32_t blocks) {
    return s.words(&s.file, {{OsdId(1), kPool, s.group(), ChunkVersion(5), 2},
                             {OsdId(2), kPool, s.group(), ChunkVersion(5), blocks, 2}});
  };
  CHECK(ofShards(2).empty());
  CHECK(ofShards(3) == "wrong length");
}

TEST_CASE("shards that are zeros need not be stored, but no more than there is parity") {
  Scene s;
  Pool& pool = s.map.pools[kPool];
  pool.replicas = 0;
  pool.ecData = 2;
  pool.ecParity = 1;
  pool.stripeUnit = kBlockSize;
  s.lists().osds = {OsdId(1), OsdId(2), OsdId(3)};
  s.lists().shards = {{OsdId(1), 0}, {OsdId(2), 1}, {OsdId(3), 2}};
  auto judge = [&](std::initializer_list<uint32_t> osds) {
    std::vector<StoredChunk> stored;
    for (uint32_t id : osds)
      stored.push_back(
          {OsdId(id), kPool, s.group(), ChunkVersion(5), 1, static_cast<uint8_t>(id - 1)});
    return s.words(&s.file, stored);
  };
  CHECK(judge({1, 2, 3}).empty());
  CHECK(judge({1, 2}).empty());  // equal data: no parity
  CHECK(judge({1, 3}).empty());
  CHECK(judge({1}) == "differs");
  CHECK(judge({3}) == "differs");
  s.asked.erase(OsdId(2));
  CHECK(judge({1}).empty());
}

TEST_CASE("a chunk is stored under the group that its id and pool say") {
  Scene s;
  const PgIndex other((s.group().value + 1) % 4);
  CHECK(s.words(&s.file, {{OsdId(1), kPool, s.group(), ChunkVersion(5)},
                          {OsdId(2), kPool, other, ChunkVersion(5)}}) == "wrong group");
  CHECK(s.words(nullptr, {{OsdId(1), PoolId(8), PgIndex(0), ChunkVersion(5)}}) == "wrong group");
}

TEST_CASE("a copy in a removed pool is a stray") {
  Scene s;
  s.map.poolsEnd = PoolId(8);
  CHECK(s.words(nullptr, {{OsdId(1), PoolId(7), PgIndex(0), ChunkVersion(5)}}) == "stray");
  CHECK(s.words(nullptr, {{OsdId(1), PoolId(8), PgIndex(0), ChunkVersion(5)}}) == "wrong group");
}

TEST_CASE("a finding is the same only if nothing has happened to the chunk") {
  Scene s;
  auto look = [&](uint64_t version) {
    return judgeChunk(s.map, s.asked, kChunk, &s.file,
                      {{OsdId(1), kPool, s.group(), ChunkVersion(version)}})
        .at(0);
  };
  CHECK(look(5).same(look(5)));
  CHECK(!look(5).same(look(6)));
}
