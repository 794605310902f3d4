// Requests of clients to a group of a replicated pool.
#include <algorithm>
#include <cstring>

#include "osd/service/erasure/shard_ids.h"
#include "osd/service/replicated/replicated_pool.h"
#include "osd/service/request_checks.h"
#include "osd/service/whole_blocks.h"

namespace cairn::osd {

namespace {

Mutation writeOf(ChunkId chunk, const WholeBlocks& b, uint32_t from, uint32_t length) {
  const auto crcs = b.crcs.begin() + static_cast<ptrdiff_t>(from / kBlockSize);
  Mutation m;
  m.chunk = chunk;
  m.offset = b.offset + from;
  m.length = length;
  m.data = b.data.slice(from, length);
  m.crcs.assign(crcs, crcs + static_cast<ptrdiff_t>(length / kBlockSize));
  return m;
}

Mutation changeOf(Mutation::Kind kind, ChunkId chunk, uint64_t from, uint64_t to) {
  Mutation m;
  m.kind = kind;
  m.chunk = chunk;
  m.offset = static_cast<uint32_t>(from);
  m.length = static_cast<uint32_t>(to - from);
  return m;
}

// Splits a write into pieces that fit into a message: an unaligned 4 MiB becomes two. Also splits
// at the boundaries between data, holes and reserved space. If a member is full, only pieces that
// went into holes are rolled back, and that must not affect blocks that already had a place.
Result<std::vector<Mutation>> writesOf(Store& store, ChunkId chunk, const WholeBlocks& b) {
  std::vector<Mutation> pieces;
  const auto bytes = static_cast<uint32_t>(b.data.size());
  std::vector<std::pair<uint32_t, uint32_t>> gaps;
  bool alike = bytes == kBlockSize;
  if (!alike) {
    auto all = store.withoutPlace(chunk, b.offset, bytes);
    TRY(all);
    gaps = std::move(*all);
    alike = gaps.size() == 1 && gaps.front().second == bytes;
  }
  enum class Before : uint8_t { kNothing, kReserved, kData };
  auto gap = gaps.begin();
  auto before = [&](uint32_t offset) -> Result<Before> {  // called in ascending order
    while (gap != gaps.end() && gap->first + gap->second <= offset) ++gap;
    if (gap != gaps.end() && gap->first <= offset) return Before::kNothing;
    auto hole = store.isHole(chunk, offset, kBlockSize);
    TRY(hole);
    return *hole ? Before::kReserved : Before::kData;
  };
  for (uint32_t at = 0; at < bytes;) {
    uint32_t to = std::min<uint32_t>(bytes, at + kMaxIoBytes);
    if (!alike) {
      auto first = before(b.offset + at);
      TRY(first);
      for (uint32_t next = at + kBlockSize; next < to; next += kBlockSize) {
        auto same = before(b.offset + next);
        TRY(same);
        if (*same != *first) to = next;
      }
    }
    pieces.push_back(writeOf(chunk, b, at, to - at));
    at = to;
  }
  return pieces;
}

Error removedChunk(ChunkId chunk) {
  return Error(Errc::kStale, "chunk " + std::to_string(chunk.value) + " was removed");
}

Error notThere(ChunkId chunk) {
  return Error(Errc::kStale, "chunk " + std::to_string(chunk.value) +
                                 " was written but does not exist: it was removed, or it is lost");
}

}  // namespace

// ---- Reading ----

Task<Result<OutMessage>> ReplicatedPool::read(Context ctx, ChunkId chunk, uint32_t offset,
                                              uint32_t length) {
  if (disks_.own().active()) CO_TRY(co_await disks_.wait(ctx.session, std::vector(1, map_.self())));
  CO_TRY(co_await gate_.admit(ctx, Need::kPrimary, chunk));
  auto entry = chunks_.use(chunk);
  const BlockRange range = blocksOf(offset, length);
  auto guard = co_await entry->lock.lock(range.from, range.to, false);
  auto served = gate_.recheck(ctx, Need::kPrimary, chunk);
  CO_TRY(served);
  auto data = co_await disks_.own().run(length, store_.read(chunk, offset, length, Via::kCache));
  if (!data && data.error().code == Errc::kCorrupt) {
    guard.unlock();
    guard = co_await entry->lock.lock(range.from, range.to, true);
    served = gate_.recheck(ctx, Need::kPrimary, chunk);
    CO_TRY(served);
    data = co_await healer_.read(served->group, chunk, range);
  } else if (!data && data.error().retryable()) {
    if (auto copy = co_await healer_.readElsewhere(served->group, chunk, range))
      data = std::move(*copy);
  }
  CO_TRY(data);
  // Zeros would hide a lost chunk. A written chunk exists on every member until it is removed, even
  // if all of it is zeroed.
  if (ctx.written && data->hole) {
    auto here = isWhole(store_, chunk);
    CO_TRY(here);
    if (!*here) {
      guard.unlock();
      CO_TRY(co_await recall(served->group, chunk));
      co_return co_await read(ctx, chunk, offset, length);
    }
  }
  OutMessage out = gate_.reply(ctx.target);
  fillRead(out, std::move(*data));
  probe_.bytesRead += length;
  co_return out;
}

Task<Result<void>> ReplicatedPool::recall(GroupRef group, ChunkId chunk) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr)
    co_return fail(Errc::kStaleEpoch, "not the primary any more");
  auto here = co_await equalizer_.recall(group, chunk, {lists->osds.begin() + 1, lists->osds.end()},
                                         throttle_);
  CO_TRY(here);
  if (!*here) co_return fail(notThere(chunk));
  co_return Result<void>{};
}

Task<Result<OutMessage>> ReplicatedPool::extents(Context ctx, ChunkId chunk, uint32_t offset) {
  CO_TRY(co_await gate_.admit(ctx, Need::kPrimary, chunk));
  auto entry = chunks_.use(chunk);
  const BlockRange range{static_cast<uint32_t>(offset / kBlockSize), kBlocksPerChunk};
  auto guard = co_await entry->lock.lock(range.from, range.to, false);
  auto served = gate_.recheck(ctx, Need::kPrimary, chunk);
  CO_TRY(served);
  if (ctx.written) {
    auto here = isWhole(store_, chunk);
    CO_TRY(here);
    if (!*here) {
      guard.unlock();
      CO_TRY(co_await recall(served->group, chunk));
      co_return co_await extents(ctx, chunk, offset);
    }
  }
  co_return answerExtents(gate_.reply(ctx.target), store_, chunk, offset);
}

// ---- Changing ----

// Restores a locally lost chunk first. Otherwise the write would recreate it with zeros in all
// other blocks, and the intact members would later be made equal to that.
Task<Result<Locked>> ReplicatedPool::lockToChange(const Context& ctx, const Mutation& m,
                                                  Served& served, bool sourceWritten) {
  CO_TRY(co_await gate_.admit(ctx, Need::kPrimary, m.chunk));
  while (true) {
    std::optional<Locked> locked = co_await gate_.lock(m);
    auto now = gate_.recheck(ctx, Need::kPrimary, m.chunk);
    CO_TRY(now);
    if (m.source) CO_TRY(MapState::checkChunk(now->at, ctx.target, m.source));
    for (ChunkId id : {m.chunk, m.source})
      if (chunks_.buried(id)) co_return fail(removedChunk(id));
    served = std::move(*now);
    ChunkId lost;
    if (ctx.written) {
      auto here = isWhole(store_, m.chunk);
      CO_TRY(here);
      if (!*here) lost = m.chunk;
    }
    if (sourceWritten) {
      auto here = isWhole(store_, m.source);
      CO_TRY(here);
      if (!*here) lost = m.source;
    }
    if (!lost) co_return std::move(*locked);
    locked.reset();
    CO_TRY(co_await recall(served.group, lost));
  }
}

Task<Result<OutMessage>> ReplicatedPool::mutateAll(Context ctx, Served served,
                                                   std::vector<Mutation> pieces,
                                                   const Locked& locked) {
  ChunkVersion version;
  for (Mutation& piece : pieces) {
    // A fence or a new map may have arrived while we read the edges or stored the previous piece.
    auto now = gate_.allowChange(ctx, served);
    CO_TRY(now);
    auto done = co_await replicator_.mutate(std::move(now->at), served.group, std::move(piece));
    CO_TRY(done);
    version = *done;
  }
  for (const ChunkTable::Ref& chunk : locked.chunks) damage_.changed(unstaged(chunk.id()));
  OutMessage out = gate_.reply(ctx.target);
  out.body<schema::OsdReply>().setVersion(version.value);
  co_return out;
}

Task<Result<OutMessage>> ReplicatedPool::write(Context ctx, ChunkId chunk, uint32_t offset,
                                               uint32_t length, Buffer payload, Bytes crcs) {
  const Mutation range = changeOf(Mutation::Kind::kWrite, chunk, offset, uint64_t{offset} + length);
  Served served;
  auto locked = co_await lockToChange(ctx, range, served);
  CO_TRY(locked);
  const BlockReader stored = [&](uint32_t at) {
    return disks_.own().run(kBlockSize, store_.read(chunk, at, static_cast<uint32_t>(kBlockSize)));
  };
  auto blocks = co_await completeBlocks(env_, stored, offset, payload, crcs);
  if (!blocks && blocks.error().code == Errc::kCorrupt) {
    CO_TRY(co_await healer_.heal(served.group, chunk, blocksOf(offset, length)));
    blocks = co_await completeBlocks(env_, stored, offset, std::move(payload), crcs);
  }
  CO_TRY(blocks);
  auto pieces = writesOf(store_, chunk, *blocks);
  CO_TRY(pieces);
  auto done = co_await mutateAll(ctx, std::move(served), std::move(*pieces), *locked);
  if (done) probe_.bytesWritten += length;
  co_return done;
}

Task<Result<OutMessage>> ReplicatedPool::zero(Context ctx, ChunkId chunk, uint32_t offset,
                                              uint32_t length) {
  const Mutation range = changeOf(Mutation::Kind::kZero, chunk, offset, uint64_t{offset} + length);
  Served served;
  auto locked = co_await lockToChange(ctx, range, served);
  CO_TRY(locked);
  const BlockReader stored = [&](uint32_t at) {
    return disks_.own().run(kBlockSize, store_.read(chunk, at, static_cast<uint32_t>(kBlockSize)));
  };
  auto edges = co_await zeroEdges(env_, stored, offset, length);
  if (!edges && edges.error().code == Errc::kCorrupt) {
    CO_TRY(co_await healer_.heal(served.group, chunk, blocksOf(offset, length)));
    edges = co_await zeroEdges(env_, stored, offset, length);
  }
  CO_TRY(edges);
  std::vector<Mutation> pieces;
  const uint64_t from = roundUp(offset, kBlockSize);
  const uint64_t to = roundDown(uint64_t{offset} + length, kBlockSize);
  // The whole blocks go first: they free room, and a shared edge needs some.
  if (from < to) pieces.push_back(changeOf(Mutation::Kind::kZero, chunk, from, to));
  for (const WholeBlocks& edge : *edges)
    pieces.push_back(writeOf(chunk, edge, 0, static_cast<uint32_t>(kBlockSize)));
  co_return co_await mutateAll(ctx, std::move(served), std::move(pieces), *locked);
}

Task<Result<OutMessage>> ReplicatedPool::allocate(Context ctx, ChunkId chunk, uint32_t offset,
                                                  uint32_t length) {
  std::vector<Mutation> pieces;
  pieces.push_back(changeOf(Mutation::Kind::kAllocate, chunk, roundDown(offset, kBlockSize),
                            roundUp(uint64_t{offset} + length, kBlockSize)));
  Served served;
  auto locked = co_await lockToChange(ctx, pieces.front(), served);
  CO_TRY(locked);
  co_return co_await mutateAll(ctx, std::move(served), std::move(pieces), *locked);
}

Task<Result<OutMessage>> ReplicatedPool::clone(Context ctx, Mutation what, bool sourceWritten) {
  const ChunkId source = what.source;
  const uint64_t bytes = what.length;
  Served served;
  auto locked = co_await lockToChange(ctx, what, served, sourceWritten);
  CO_TRY(locked);
  // Removed ids are not remembered forever. The client knows the chunk from the MDS and asks again.
  auto there = store_.stat(source);
  CO_TRY(there);
  if (!*there) co_return fail(removedChunk(source));
  std::vector<Mutation> pieces;
  pieces.push_back(std::move(what));
  auto done = co_await mutateAll(ctx, std::move(served), std::move(pieces), *locked);
  if (done) probe_.bytesCloned += bytes;
  co_return done;
}

}  // namespace cairn::osd
