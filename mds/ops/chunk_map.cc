#include "mds/ops/chunk_map.h"

#include <algorithm>
#include <optional>

#include "common/cluster/health.h"
#include "mds/cluster/scarcity.h"
#include "mds/cluster/spread.h"

namespace cairn::mds::ops {

namespace {

bool isServed(const ClusterMap& map, const Pool& pool, PgIndex pg) {
  return pgState(map, pool, pool.pgs[pg.value]) != PgState::kUnavailable;
}

// The next id that maps to group `wanted`. The id alone determines the group and ids only grow, so
// ids are skipped until one matches: with n groups, n on average, out of 2^64. Each id costs a 2 ns
// hash, or 1 ms in total for the 333,333 groups of 10^4 OSDs. One search in e^kTries needs more
// than kTries * n ids; the chunk then goes to any group, which is always allowed.
std::optional<ChunkId> nextNear(uint64_t next, const Pool& pool, PgIndex wanted) {
  constexpr uint64_t kTries = 16;
  for (uint64_t id = next; id - next < kTries * pool.pgs.size(); ++id)
    if (pool.pgOf(ChunkId(id)) == wanted) return ChunkId(id);
  return std::nullopt;
}

bool isWhole(const ClusterMap& map, const Pool& pool, PgIndex pg) {
  const PgState state = pgState(map, pool, pool.pgs[pg.value]);
  return state == PgState::kClean || state == PgState::kRecovering;
}

// Spreading treats large and small OSDs alike, so it pauses while some OSD is scarce.
std::optional<ChunkId> nextSpread(OpContext& ctx, const Pool& pool, std::span<const Chunk> before) {
  if (ctx.command().getRules() < kSpreadSinceRules || ctx.command().hasScarce())
    return std::nullopt;
  std::vector<ChunkId> avoided;
  for (const Chunk& chunk : before.last(std::min<size_t>(before.size(), kSpreadOver)))
    if (chunk.pool == pool.id) avoided.push_back(chunk.id);
  if (avoided.empty()) return std::nullopt;
  const ChunkId first(ctx.counters().nextChunk);
  const auto whole = [&](PgIndex pg) { return isWhole(ctx.cluster().map, pool, pg); };
  // Degraded groups keep their share. Otherwise a few whole groups could get all new chunks.
  if (!whole(pool.pgOf(first))) return std::nullopt;
  return spreadChunk(pool, first, avoided, whole);
}

// Returns the first of the next `tries` ids whose group is `suitable`. If the command lists scarce
// OSDs, an id that avoids them is preferred. Its group must be whole, because the missing member of
// a degraded group may be scarce too.
std::optional<ChunkId> nextSuitable(OpContext& ctx, const Pool& pool, uint64_t tries,
                                    bool suitable(const ClusterMap&, const Pool&, PgIndex)) {
  constexpr uint64_t kTriesForRoom = 256;
  const uint64_t next = ctx.counters().nextChunk;
  const ClusterMap& map = ctx.cluster().map;
  for (uint64_t id = next; ctx.command().hasScarce() && id - next < kTriesForRoom; ++id) {
    const PgIndex pg = pool.pgOf(ChunkId(id));
    if (acceptsNewChunk(ctx.command(), pool.pgs[pg.value], ChunkId(id)) && isWhole(map, pool, pg))
      return ChunkId(id);
  }
  for (uint64_t id = next; id - next < tries; ++id)
    if (suitable(map, pool, pool.pgOf(ChunkId(id)))) return ChunkId(id);
  return std::nullopt;
}

}  // namespace

bool isNear(OpContext& ctx, const Inode& file, const Chunk& chunk, ChunkId near) {
  const Pool* pool = ctx.cluster().map.pool(file.pool);
  return pool == nullptr ||
         (chunk.pool == file.pool && (pool->pgOf(chunk.id) == pool->pgOf(near) ||
                                      !isServed(ctx.cluster().map, *pool, pool->pgOf(near))));
}

namespace {

ChunkId takeChunkId(OpContext& ctx, PoolId pool, ChunkId chunk) {
  ctx.counters().nextChunk = chunk.value + 1;
  ctx.counters().stored = true;
  ctx.countUse(pool, {.chunks = 1});
  return chunk;
}

// Prefers a group that accepts writes, so that new files do not wait for unavailable groups.
ChunkId newChunk(OpContext& ctx, PoolId id, ChunkId near, std::span<const Chunk> before = {}) {
  constexpr uint64_t kTries = 64;
  const uint64_t next = ctx.counters().nextChunk;
  std::optional<ChunkId> chunk;
  const ClusterMap& map = ctx.cluster().map;
  if (const Pool* pool = map.pool(id); pool != nullptr && !pool->pgs.empty()) {
    if (near && isServed(map, *pool, pool->pgOf(near)))
      chunk = nextNear(next, *pool, pool->pgOf(near));
    if (!chunk) chunk = nextSpread(ctx, *pool, before);
    if (!chunk) chunk = nextSuitable(ctx, *pool, kTries, isServed);
  }
  return takeChunkId(ctx, id, chunk.value_or(ChunkId(next)));
}

}  // namespace

Chunk allocate(OpContext& ctx, Inode& file, uint32_t index, ChunkId near,
               std::span<const Chunk> before) {
  PoolId pool(ctx.command().getOverflowPool());
  if (ctx.cluster().map.pool(pool) == nullptr) pool = file.pool;
  Chunk chunk{index, newChunk(ctx, pool, near, before), pool};
  ctx.state().putChunk(file.ino, index, {chunk.id, chunk.pool});
  ++file.chunkCount;
  ctx.touch(file);
  return chunk;
}

ChunkId allocateInWholeGroup(OpContext& ctx, const Pool& pool, ChunkId near,
                             std::span<const Chunk> before) {
  constexpr uint64_t kTries = 256;
  if (near && !isWhole(ctx.cluster().map, pool, pool.pgOf(near))) return {};
  auto chunk = near ? nextNear(ctx.counters().nextChunk, pool, pool.pgOf(near))
                    : nextSpread(ctx, pool, before);
  if (!chunk && !near) chunk = nextSuitable(ctx, pool, kTries, isWhole);
  return chunk ? takeChunkId(ctx, pool.id, *chunk) : ChunkId();
}

ChunkId allocateSpare(OpContext& ctx, const Inode& file, const Chunk& chunk) {
  if (chunk.spare) discardChunk(ctx, chunk.spare, chunk.pool);
  const ChunkId spare = newChunk(ctx, chunk.pool, chunk.id);
  ctx.state().putChunk(file.ino, chunk.index,
                       {chunk.id, chunk.pool, chunk.written, spare, chunk.first});
  return spare;
}

Result<void> replaceBySpare(OpContext& ctx, Inode& file, uint32_t index, ChunkId spare,
                            bool written) {
  auto there = ctx.state().chunk(file.ino, index);
  TRY(there);
  if (!*there || !spare || (*there)->spare != spare) return {};
  const ChunkRecord old = **there;
  discard(
      ctx, file,
      {.index = index, .id = old.id, .pool = old.pool, .written = old.written, .first = old.first});
  ++file.chunkCount;
  ctx.state().putChunk(file.ino, index, {spare, old.pool, written});
  return {};
}

Result<void> markWritten(OpContext& ctx, const Inode& file, uint32_t index, ChunkId chunk) {
  auto there = ctx.state().chunk(file.ino, index);
  TRY(there);
  if (!*there || (*there)->id != chunk || (*there)->written) return {};
  (*there)->written = true;
  ctx.state().putChunk(file.ino, index, **there);
  return {};
}

void discardChunk(OpContext& ctx, ChunkId id, PoolId pool) {
  Counters& counters = ctx.counters();
  ctx.state().putGarbage(counters.nextGarbage++, id, pool);
  ++counters.counts.garbage;
  ctx.countUse(pool, {.chunks = -1, .garbage = 1});
}

void discard(OpContext& ctx, Inode& file, const Chunk& chunk) {
  if (ctx.isFrozen(file, chunk.birth()))
    ctx.versions().keepChunk(file.ino, chunk.index,
                             {chunk.id, chunk.pool, chunk.written, {}, chunk.first},
                             ctx.snapshotOf(file.ino));
  else
    discardChunk(ctx, chunk.id, chunk.pool);
  if (chunk.spare) discardChunk(ctx, chunk.spare, chunk.pool);
  ctx.state().eraseChunk(file.ino, chunk.index);
  --file.chunkCount;
  ctx.touch(file);
}

Result<void> discardFrom(OpContext& ctx, Inode& file, uint32_t from) {
  if (file.chunkCount == 0) return {};
  auto chunks = ctx.state().chunkRecords(file.ino, from, kMaxChunkIndex, kMaxDiscards + 1);
  TRY(chunks);
  const bool more = chunks->size() > kMaxDiscards;
  if (more) chunks->pop_back();
  for (const auto& chunk : *chunks) discard(ctx, file, chunk);

  const bool wasCondemned = !file.condemned.empty();
  std::erase_if(file.condemned, [&](const Condemned& c) { return c.from >= from; });
  if (more) {
    if (file.condemned.size() == kMaxCondemned)
      return fail(Errc::kBusyTryLater, "earlier truncations of this file are still being freed");
    file.condemned.push_back({chunks->back().index + 1, ctx.counters().nextChunk});
  }
  // An unlinked file is an orphan already, and purge frees all of it.
  if (file.nlink != 0 && wasCondemned != !file.condemned.empty()) {
    if (wasCondemned)
      ctx.dropOrphan(file.ino);
    else
      ctx.setOrphan(file.ino, {});
  }
  ctx.touch(file);
  return {};
}

Result<void> discardCondemned(OpContext& ctx, Inode& file, size_t& budget) {
  auto& steps = file.condemned;
  while (!steps.empty() && budget > 0) {
    const uint32_t end = steps.size() > 1 ? steps[1].from : kMaxChunkIndex;
    auto chunks = ctx.state().chunkRecords(file.ino, steps[0].from, end, budget);
    TRY(chunks);
    for (const auto& chunk : *chunks)
      if (chunk.id.value < steps[0].below) discard(ctx, file, chunk);
    // Advance `from`, so that the next step does not scan LevelDB's tombstones.
    if (chunks->size() == budget)
      steps[0].from = chunks->back().index + 1;
    else
      steps.erase(steps.begin());
    budget -= chunks->size();
    ctx.touch(file);
  }
  return {};
}

Result<void> checkRange(uint32_t first, uint32_t count) {
  if (count == 0 || count > kMaxChunksPerCommand) return fail(Errc::kInvalid);
  if (first >= kMaxChunkIndex || count > kMaxChunkIndex - first) return fail(Errc::kTooBig);
  return {};
}

}  // namespace cairn::mds::ops
