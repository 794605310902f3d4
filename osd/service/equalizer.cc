#include "osd/service/equalizer.h"

#include <algorithm>
#include <cstring>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"

namespace cairn::osd {

namespace {

constexpr size_t kPiecesAtOnce = 32;

bool isZero(Bytes block) {
  return block[0] == 0 && std::memcmp(block.data(), block.data() + 1, block.size() - 1) == 0;
}

}  // namespace

Result<uint32_t> endOf(Store& store, ChunkId chunk) {
  uint32_t end = 0;
  constexpr size_t kAtOnce = 1024;
  while (true) {
    auto more = store.extents(chunk, end, kAtOnce);
    TRY(more);
    if (!more->empty()) end = more->back().first + more->back().second;
    if (more->size() < kAtOnce || end >= kChunkSize) return end;
  }
}

Result<bool> isWhole(Store& store, ChunkId chunk) {
  auto info = store.stat(chunk);
  TRY(info);
  return *info && (*info)->version != ChunkVersion{};
}

Task<Result<void>> zeroFirstBlock(Env& env, Store& store, ChunkId chunk, Stamp stamp) {
  auto info = store.stat(chunk);
  CO_TRY(info);
  if (!*info) {
    Buffer zeros = env.buffers.zeroed(kBlockSize);
    std::vector crcs(1, crc32cZeroBlock());
    CO_TRY(co_await store.write(chunk, 0, std::move(zeros), std::move(crcs), stamp,
                                Store::Charge::kReplacement));
  }
  co_return co_await store.zero(chunk, 0, kBlockSize, stamp);
}

std::vector<BlockHash> hashesOf(const ReadData& data, uint32_t blocks) {
  std::vector<BlockHash> hashes(blocks, kHoleHash);
  if (data.hole) return hashes;
  for (uint32_t i = 0; i < blocks; ++i) {
    const Bytes block = data.data.bytes().subspan(i * kBlockSize, kBlockSize);
    // Stored zeros compare equal to a hole.
    if (!isZero(block)) hashes[i] = hashOf(block);
  }
  return hashes;
}

Result<void> Equalizer::still(const GroupRef& group) const {
  if (group->over) return fail(Errc::kStaleEpoch, "not the primary any more");
  if (!map_.leased()) return fail(Errc::kUnavailable, "the lease has expired");
  return {};
}

Task<Result<uint64_t>> Equalizer::send(const GroupRef& group, Holder member, Mutation mutation,
                                       ChunkVersion version) {
  CO_TRY(still(group));
  const uint64_t bytes = mutation.data.size();
  // Send no committed number: the member is not up to date yet.
  CO_TRY(co_await members_.replicate(member, group->id, &mutation, version, {}));
  if (group->joiners.contains(member.id)) recoveredBytes_ += bytes;
  co_return bytes;
}

Task<Result<Equalizer::Progress>> Equalizer::compare(const GroupRef& group, ChunkId chunk,
                                                     OsdId member, BlockRange range) {
  const auto offset = static_cast<uint32_t>(range.from * kBlockSize);
  const uint32_t blocks = range.to - range.from;
  const auto length = static_cast<uint32_t>(blocks * kBlockSize);
  CO_TRY(still(group));
  auto info = store_.stat(chunk);
  CO_TRY(info);
  auto theirs = co_await members_.digest(member, group->id, chunk, offset, length);
  CO_TRY(theirs);
  auto ours = co_await store_.read(chunk, offset, length);
  CO_TRY(ours);
  co_return co_await differences(group, chunk, member, range, *theirs, *ours,
                                 *info ? (*info)->version : theirs->version);
}

Task<Result<Equalizer::Progress>> Equalizer::level(const GroupRef& group, ChunkId chunk,
                                                   Holder member, BlockRange range,
                                                   const ReadData& ours, ChunkVersion version) {
  CO_TRY(still(group));
  auto theirs = co_await members_.digest(
      member.id, group->id, chunk, static_cast<uint32_t>(range.from * kBlockSize),
      static_cast<uint32_t>((range.to - range.from) * kBlockSize));
  CO_TRY(theirs);
  co_return co_await differences(group, chunk, member, range, *theirs, ours, version);
}

Task<Result<Equalizer::Progress>> Equalizer::differences(const GroupRef& group, ChunkId chunk,
                                                         Holder member, BlockRange range,
                                                         const MemberDigest& theirs,
                                                         const ReadData& ours,
                                                         ChunkVersion version) {
  const auto offset = static_cast<uint32_t>(range.from * kBlockSize);
  const uint32_t blocks = range.to - range.from;
  // If the member has only holes here, skip hashing and send all our data.
  std::vector<BlockHash> hashes(blocks, kHoleHash);
  if (std::ranges::any_of(theirs.hashes, [](const BlockHash& h) { return h != kHoleHash; })) {
    hashes = hashesOf(ours, blocks);
  } else if (!ours.hole) {
    for (uint32_t i = 0; i < blocks; ++i)
      if (!isZero(ours.data.bytes().subspan(i * kBlockSize, kBlockSize))) hashes[i] = kDamagedHash;
  }
  Progress progress{0, false, theirs.end, theirs.exists ? theirs.version : ChunkVersion{}};
  for (uint32_t i = 0; i < blocks;) {
    if (hashes[i] == theirs.hashes[i]) {
      ++i;
      continue;
    }
    const bool hole = hashes[i] == kHoleHash;
    uint32_t to = i + 1;
    while (to < blocks && hashes[to] != theirs.hashes[to] && (hashes[to] == kHoleHash) == hole)
      ++to;
    Mutation m;
    m.kind = hole ? Mutation::Kind::kZero : Mutation::Kind::kWrite;
    m.chunk = chunk;
    m.offset = static_cast<uint32_t>(offset + i * kBlockSize);
    m.length = static_cast<uint32_t>((to - i) * kBlockSize);
    if (!hole) {
      m.data = ours.data.slice(i * kBlockSize, m.length);
      m.crcs.assign(ours.crcs.begin() + i, ours.crcs.begin() + to);
    }
    auto done = co_await send(group, member, std::move(m), version);
    CO_TRY(done);
    progress.sent += *done;
    progress.changed = true;
    i = to;
  }
  co_return progress;
}

Task<Result<Equalizer::Progress>> Equalizer::lose(const GroupRef& group, ChunkId chunk,
                                                  Holder member, uint32_t block,
                                                  ChunkVersion version, Error why) {
  const auto offset = static_cast<uint32_t>(block * kBlockSize);
  auto theirs = co_await members_.digest(member.id, group->id, chunk, offset, kBlockSize);
  CO_TRY(theirs);
  Progress progress{0, false, theirs->end, theirs->exists ? theirs->version : ChunkVersion{}};
  if (theirs->hashes.front() == kDamagedHash) co_return progress;
  // The member left while too few were in sync for any change, so it has every acknowledged write.
  // Once it is in sync, our copy is repaired from its copy.
  const auto lists = map_.map()->group(group->id.pool, group->id.pg);
  if (lists && std::ranges::count((*lists)->complete, member.id) != 0) co_return progress;
  // The member's block may be stale, or the last valid copy, so we must not overwrite it.
  if (theirs->hashes.front() != kHoleHash) co_return fail(std::move(why));
  Mutation lost;
  lost.kind = Mutation::Kind::kLose;
  lost.chunk = chunk;
  lost.offset = offset;
  lost.length = kBlockSize;
  CO_TRY(co_await send(group, member, std::move(lost), version));
  progress.changed = true;
  co_return progress;
}

// Compares block by block. Blocks that are lost here are marked as lost on the member too.
Task<Result<Equalizer::Progress>> Equalizer::compareDamaged(const GroupRef& group, ChunkId chunk,
                                                            OsdId member, BlockRange range) {
  Progress progress;
  for (uint32_t block = range.from; block < range.to; ++block) {
    auto one = co_await compare(group, chunk, member, {block, block + 1});
    if (!one && one.error().code == Errc::kCorrupt) {
      auto info = store_.stat(chunk);
      CO_TRY(info);
      one = co_await lose(group, chunk, member, block, *info ? (*info)->version : ChunkVersion{},
                          one.error());
    }
    CO_TRY(one);
    progress += *one;
  }
  co_return progress;
}

Task<Result<uint64_t>> Equalizer::range(GroupRef group, ChunkId chunk, OsdId member,
                                        BlockRange range) {
  uint64_t sent = 0;
  for (uint32_t from = range.from; from < range.to; from += kStretch) {
    const BlockRange stretch{from, std::min(range.to, from + kStretch)};
    auto some = co_await compare(group, chunk, member, stretch);
    if (!some && some.error().code == Errc::kCorrupt) {
      auto healed = co_await healer_.heal(group, chunk, stretch);
      if (!healed && healed.error().code != Errc::kCorrupt) co_return fail(healed.error());
      some = co_await compareDamaged(group, chunk, member, stretch);
    }
    CO_TRY(some);
    sent += some->sent;
  }
  co_return sent;
}

// The repair of a member that is in sync does not wait for the limit.
Task<Throttle::Turn> Equalizer::turn(GroupRef group, OsdId member, Throttle& throttle,
                                     uint64_t blocks) {
  const size_t spare = map_.spare(group->id.pool, group->id.pg);
  const uint64_t bytes = std::min<uint64_t>(blocks, kStretch) * kBlockSize;
  auto wait = group->joiners.contains(member) ? throttle.limitedTurn(bytes, 1, spare)
                                              : throttle.turn(1, spare);
  auto turn = co_await std::move(wait);
  turn.covers(blocks);
  if (group->over) turn.transferred(0);
  co_return turn;
}

Task<Result<std::optional<Equalizer::Compared>>> Equalizer::stretch(GroupRef group, ChunkId chunk,
                                                                    OsdId member,
                                                                    BlockRange blocks) {
  auto entry = chunks_.use(chunk);
  auto guard = co_await entry->lock.lock(blocks.from, blocks.to, false);
  auto info = store_.stat(chunk);
  CO_TRY(info);
  if (!*info) co_return std::nullopt;
  auto some = co_await compare(group, chunk, member, blocks);
  if (!some && some.error().code == Errc::kCorrupt) {
    guard.unlock();
    guard = co_await entry->lock.lock(blocks.from, blocks.to, true);
    CO_TRY(still(group));
    auto healed = co_await healer_.heal(group, chunk, blocks);
    if (!healed && healed.error().code != Errc::kCorrupt) co_return fail(healed.error());
    some = co_await compareDamaged(group, chunk, member, blocks);
  }
  CO_TRY(some);
  co_return Compared{*some, some->changed || some->theirVersion >= (*info)->version};
}

Task<Result<uint64_t>> Equalizer::chunk(GroupRef group, ChunkId chunk, OsdId member,
                                        Throttle* throttle) {
  auto entry = chunks_.use(chunk);
  uint64_t sent = 0;
  bool told = false;
  auto end = endOf(store_, chunk);
  CO_TRY(end);
  for (uint32_t from = 0;;) {
    std::optional<Throttle::Turn> leave;
    if (throttle != nullptr)
      leave.emplace(co_await turn(group, member, *throttle, blocksOf(0, *end).to - from));
    const uint32_t to = std::min<uint32_t>(from + kStretch, kBlocksPerChunk);
    auto some = co_await stretch(group, chunk, member, {from, to});
    CO_TRY(some);
    if (!*some) co_return co_await removeThere(group, entry, member);
    sent += (*some)->progress.sent;
    if (leave) leave->transferred((*some)->progress.sent);
    told |= (*some)->told;
    end = endOf(store_, chunk);
    CO_TRY(end);
    *end = std::max(*end, (*some)->progress.theirEnd);
    from = to;
    if (uint64_t{from} * kBlockSize < *end) continue;
    if (!told) CO_TRY(co_await passVersion(group, entry, member));
    co_return sent;
  }
}

Task<Result<uint64_t>> Equalizer::blocks(GroupRef group, ChunkId chunk, OsdId member,
                                         BlockSet blocks, Throttle* throttle) {
  if (blocks.isAll()) co_return co_await this->chunk(group, chunk, member, throttle);
  auto entry = chunks_.use(chunk);
  uint64_t sent = 0;
  bool told = false;
  for (const BlockSet& part : blocks.parts(kStretch, kPiecesAtOnce)) {
    std::optional<Throttle::Turn> leave;
    if (throttle != nullptr) leave.emplace(co_await turn(group, member, *throttle, part.count()));
    const uint64_t sentBefore = sent;
    std::vector<Task<Result<std::optional<Compared>>>> some;
    for (BlockRange range : part.ranges()) some.push_back(stretch(group, chunk, member, range));
    bool gone = false;
    auto results = co_await whenAll(env_.reactor, std::move(some));
    for (auto& done : results) {
      CO_TRY(done);
      gone |= !*done;
      if (!*done) continue;
      sent += (*done)->progress.sent;
      told |= (*done)->told;
    }
    if (leave) leave->transferred(sent - sentBefore);
    if (gone) co_return co_await removeThere(group, entry, member);
  }
  auto info = store_.stat(chunk);
  CO_TRY(info);
  if (!*info) co_return co_await removeThere(group, entry, member);
  if (!told) CO_TRY(co_await passVersion(group, entry, member));
  co_return sent;
}

Task<Result<bool>> Equalizer::isNewer(GroupRef group, ChunkId chunk, OsdId member) {
  auto theirs = co_await members_.stat(member, group->id, chunk);
  CO_TRY(theirs);
  CO_TRY(group->counts(member));
  auto ours = store_.lastChange(chunk);
  CO_TRY(ours);
  const ChunkVersion known = *ours ? (*ours)->version : ChunkVersion{};
  co_return theirs->exists && theirs->version > known && !chunks_.buried(chunk);
}

// Writes without a number: the chunk keeps its old version until it is completely restored.
Task<Result<uint64_t>> Equalizer::takeStretch(const GroupRef& group, ChunkId chunk, OsdId member,
                                              uint32_t offset) {
  constexpr auto kLength = static_cast<uint32_t>(kStretch * kBlockSize);
  auto theirs = co_await members_.fetch(member, group->id, chunk, offset, kLength);
  CO_TRY(theirs);
  auto ours = co_await store_.read(chunk, offset, kLength);
  if (!ours && ours.error().code != Errc::kCorrupt) co_return fail(ours.error());
  if (ours && hashesOf(*ours, kStretch) == hashesOf(*theirs, kStretch)) co_return uint64_t{0};
  CO_TRY(still(group));
  const Stamp unchanged{group->id, {}, {}};
  if (theirs->hole)
    CO_TRY(co_await store_.zero(chunk, offset, kLength, unchanged));
  else
    CO_TRY(co_await store_.write(chunk, offset, std::move(theirs->data), std::move(theirs->crcs),
                                 unchanged, Store::Charge::kByBlock,
                                 {map_.compression(group->id.pool)}));
  co_return uint64_t{kLength};
}

// Completes a restore: gives the chunk the member's version, and changes no data.
Task<Result<void>> Equalizer::takeVersion(const GroupRef& group, ChunkId chunk,
                                          ChunkVersion version) {
  auto first = co_await store_.read(chunk, 0, kBlockSize);
  CO_TRY(first);
  CO_TRY(still(group));
  const Stamp stamp{group->id, version, {}};
  // Unlike a write, this needs no room if the block is shared.
  if (!first->hole) co_return co_await store_.allocate(chunk, 0, kBlockSize, stamp);
  co_return co_await zeroFirstBlock(env_, store_, chunk, stamp);
}

Task<Result<uint64_t>> Equalizer::takeNewer(GroupRef group, ChunkId chunk, OsdId member,
                                            Throttle& throttle) {
  auto newer = co_await isNewer(group, chunk, member);
  CO_TRY(newer);
  if (!*newer) co_return uint64_t{0};
  auto entry = chunks_.use(chunk);
  auto turn = co_await throttle.turn();
  // With the whole chunk locked, no mutation in flight can explain a difference.
  auto guard = co_await entry->lock.lock(0, kBlocksPerChunk, true);
  CO_TRY(still(group));
  newer = co_await isNewer(group, chunk, member);
  CO_TRY(newer);
  if (!*newer) co_return uint64_t{0};
  uint64_t taken = 0;
  for (uint32_t offset = 0;; offset += static_cast<uint32_t>(kStretch * kBlockSize)) {
    auto theirs = co_await members_.stat(member, group->id, chunk);
    CO_TRY(theirs);
    auto ourEnd = endOf(store_, chunk);
    CO_TRY(ourEnd);
    if (offset >= std::max(*ourEnd, theirs->end)) {
      CO_TRY(co_await takeVersion(group, chunk, theirs->version));
      co_return taken;
    }
    auto some = co_await takeStretch(group, chunk, member, offset);
    CO_TRY(some);
    taken += *some;
  }
}

Task<Result<bool>> Equalizer::recall(GroupRef group, ChunkId chunk, std::vector<OsdId> members,
                                     Throttle& throttle) {
  for (OsdId member : members) {
    auto taken = co_await takeNewer(group, chunk, member, throttle);
    CO_TRY(taken);
    auto here = isWhole(store_, chunk);
    CO_TRY(here);
    if (!*here) continue;
    env_.log.error("a chunk was lost on this OSD and is copied from another member",
                   {{"chunk", chunk.value}, {"osd", member.value}});
    co_return true;
  }
  co_return false;
}

// Removes a chunk that we lack from the member. With the whole chunk locked, no write is creating
// it. So no mutation of it is committed, except perhaps its removal.
Task<Result<uint64_t>> Equalizer::removeThere(GroupRef group, const ChunkTable::Ref& chunk,
                                              OsdId member) {
  auto guard = co_await chunk->lock.lock(0, kBlocksPerChunk, false);
  CO_TRY(still(group));
  auto info = store_.stat(chunk.id());
  CO_TRY(info);
  if (*info) co_return fail(Errc::kBusyTryLater, "the chunk was created in the meantime");
  auto removal = store_.lastChange(chunk.id());
  CO_TRY(removal);
  auto theirs = co_await members_.stat(member, group->id, chunk.id());
  CO_TRY(theirs);
  if (!theirs->exists && !*removal) co_return uint64_t{0};
  Mutation gone;
  gone.kind = Mutation::Kind::kRemove;
  gone.removed = {chunk.id()};
  co_return co_await send(group, member, std::move(gone),
                          *removal ? (*removal)->version : theirs->version);
}

// Gives the member's chunk our version, even if the data was equal or empty. The member's history
// must be correct when it is later asked for changes.
Task<Result<void>> Equalizer::passVersion(GroupRef group, const ChunkTable::Ref& chunk,
                                          OsdId member) {
  auto guard = co_await chunk->lock.lock(0, 1, false);
  CO_TRY(still(group));
  auto info = store_.stat(chunk.id());
  CO_TRY(info);
  if (!*info) co_return Result<void>{};  // removed meanwhile, on the member too
  const ChunkVersion version = (*info)->version;
  auto theirs = co_await members_.stat(member, group->id, chunk.id());
  CO_TRY(theirs);
  if (theirs->exists && theirs->version >= version) co_return Result<void>{};
  auto first = co_await store_.read(chunk.id(), 0, kBlockSize);
  // Send nothing for a damaged block; the chunk is checked again later.
  if (!first && first.error().code == Errc::kCorrupt) co_return Result<void>{};
  CO_TRY(first);
  co_return co_await touch(group, chunk.id(), member, first->hole, theirs->exists, version);
}

Task<Result<void>> Equalizer::touch(const GroupRef& group, ChunkId chunk, Holder member, bool hole,
                                    bool exists, ChunkVersion version) {
  Mutation m;
  m.chunk = chunk;
  m.length = kBlockSize;
  if (!hole) {
    m.kind = Mutation::Kind::kAllocate;  // unlike a write, it leaves a shared block shared
    CO_TRY(co_await send(group, member, std::move(m), version));
    co_return Result<void>{};
  }
  // Zeroing does not create a missing chunk, so write a block first.
  if (!exists) {
    Mutation block = m;
    block.data = env_.buffers.zeroed(kBlockSize);
    block.crcs = blockCrcs(0, block.data.bytes());
    CO_TRY(co_await send(group, member, std::move(block), version));
  }
  m.kind = Mutation::Kind::kZero;
  CO_TRY(co_await send(group, member, std::move(m), version));
  co_return Result<void>{};
}

}  // namespace cairn::osd
