// Which blocks of a member must be compared: the smallest set that is certain to suffice.
#include "osd/service/recent_changes.h"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::osd;

namespace {

constexpr GroupId kGroup{PoolId{1}, PgIndex{0}};

Mutation write(uint64_t chunk, uint32_t block, uint32_t blocks = 1) {
  Mutation m;
  m.chunk = ChunkId{chunk};
  m.offset = static_cast<uint32_t>(block * kBlockSize);
  m.length = static_cast<uint32_t>(blocks * kBlockSize);
  return m;
}

Changed entryOf(uint64_t number, uint64_t chunk) {
  return {ChunkVersion{number}, ChunkId{chunk}, false};
}

struct Member {
  explicit Member(size_t most = 1000) : recent(most) {}
  // Records a change, as an in-sync or a joining member.
  void take(uint64_t number, const Mutation& m, bool inSync = true) {
    recent.note(m, {kGroup, ChunkVersion{number}, ChunkVersion{inSync ? number - 1 : 0}},
                [this] { return Result<ChunkVersion>(ChunkVersion{stored}); });
  }
  std::map<ChunkId, BlockSet> lacks(uint64_t known, const std::vector<Changed>& here,
                                    const std::vector<Changed>& there = {}) {
    Backlog all = recent.differences(kGroup, ChunkVersion{known}, here, there);
    std::map<ChunkId, BlockSet> out;
    while (!all.empty()) out.insert(all.takeFirst());
    return out;
  }
  uint64_t stored = 100;  // the greatest number in the store when it was started
  RecentChanges recent;
};

}  // namespace

TEST_CASE("recent changes: only the blocks that changed behind what is known") {
  Member m;
  m.take(101, write(7, 3));
  m.take(102, write(7, 10, 2));
  m.take(103, write(7, 12));
  m.take(104, write(8, 5));
  auto lacks = m.lacks(101, {entryOf(103, 7), entryOf(104, 8)});
  REQUIRE(lacks.size() == 2);
  CHECK(lacks[ChunkId{7}].ranges() == std::vector<BlockRange>{{10, 13}});
  CHECK(lacks[ChunkId{8}].ranges() == std::vector<BlockRange>{{5, 6}});
  // For changes made before the start, the blocks are unknown.
  for (auto& [chunk, blocks] : m.lacks(99, {entryOf(103, 7), entryOf(104, 8)}))
    CHECK(blocks.isAll());
}

TEST_CASE("recent changes: what a member has alone is compared as a whole") {
  Member m;
  m.take(101, write(7, 3));
  m.take(102, write(7, 4));
  m.take(104, write(7, 5));  // 103 was never seen here
  const std::vector<Changed> here{entryOf(104, 7)};
  CHECK_FALSE(m.lacks(101, here, {entryOf(102, 7)})[ChunkId{7}].isAll());
  CHECK(m.lacks(101, here, {entryOf(103, 7)})[ChunkId{7}].isAll());
  CHECK(m.lacks(101, here, {entryOf(104, 7)})[ChunkId{7}].isAll());
  CHECK(m.lacks(101, here, {entryOf(103, 9)})[ChunkId{9}].isAll());
  // A change in the store that RecentChanges did not record.
  CHECK(m.lacks(101, {entryOf(105, 7)})[ChunkId{7}].isAll());
}

TEST_CASE("recent changes: who was brought up to date knows nothing of the time before") {
  Member m;
  m.take(101, write(7, 3));
  m.take(110, write(7, 4), false);
  m.take(105, write(8, 4), false);
  m.take(111, write(7, 5));
  CHECK(m.lacks(109, {entryOf(111, 7)})[ChunkId{7}].isAll());
  CHECK(m.lacks(110, {entryOf(111, 7)})[ChunkId{7}].ranges() == std::vector<BlockRange>{{5, 6}});
}

TEST_CASE("recent changes: a removed chunk is looked at as a whole") {
  Member m;
  Mutation gone;
  gone.kind = Mutation::Kind::kRemove;
  gone.removed = {ChunkId{7}, ChunkId{8}};
  m.take(101, gone);
  m.take(103, write(9, 1));
  auto lacks = m.lacks(100, {}, {entryOf(102, 8)});
  CHECK(lacks[ChunkId{7}].isAll());
  CHECK(lacks[ChunkId{8}].isAll());
  CHECK_FALSE(lacks[ChunkId{9}].isAll());
}

TEST_CASE("recent changes: when there is no room for more, the oldest are forgotten") {
  Member m(100);
  for (uint64_t n = 101; n <= 1000; ++n) m.take(n, write(n % 5, static_cast<uint32_t>(n)));
  CHECK(m.recent.size() <= 100);
  CHECK(m.lacks(101, {entryOf(1000, 0)})[ChunkId{0}].isAll());
  CHECK(m.lacks(990, {entryOf(1000, 0)})[ChunkId{0}].count() == 2);
}

TEST_CASE("blocks: ranges that touch become one, and too many become all") {
  BlockSet set;
  for (BlockRange r : {BlockRange{10, 12}, {20, 22}, {12, 13}, {9, 10}, {30, 31}, {13, 25}})
    set.add(r);
  CHECK(set.ranges() == std::vector<BlockRange>{{9, 25}, {30, 31}});
  CHECK(set.count() == 17);
  for (uint32_t i = 0; i < 2 * BlockSet::kMostRanges; ++i) set.add({2 * i, 2 * i + 1});
  CHECK(set.isAll());
}
