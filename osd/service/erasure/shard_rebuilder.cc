#include "osd/service/erasure/shard_rebuilder.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <set>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

namespace {

// A turn reads from several members and writes to one.
constexpr int kTurnWeight = 3;
constexpr size_t kRowPiecesAtOnce = 8;  // each is read from several members

Error ended() {
  return Error(Errc::kStaleEpoch, "not the primary any more");
}

}  // namespace

// ---- Surveying the members ----

Task<Result<MemberDigest>> ShardRebuilder::stat(GroupRef group, ChunkId chunk, OsdId member) {
  if (member != map_.self()) co_return co_await members_.stat(member, group->id, chunk);
  const ChunkId stored = inStore(chunk, groups_.lists(group->id)->shardOf(member));
  auto info = store_.stat(stored);
  CO_TRY(info);
  auto end = endOf(store_, stored);
  CO_TRY(end);
  co_return MemberDigest{info->has_value(), *info ? (*info)->version : ChunkVersion{}, *end, {}};
}

Task<Result<ShardRebuilder::Survey>> ShardRebuilder::survey(GroupRef group, ChunkId chunk,
                                                            std::optional<OsdId> joiner) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return fail(ended());
  const std::vector<OsdId> members = joiner ? members_.sources(group->id, *joiner) : lists->osds;
  std::vector<Task<Result<MemberDigest>>> asks;
  for (OsdId id : members) asks.push_back(stat(group, chunk, id));
  Survey all;
  auto results = co_await whenAll(env_.reactor, std::move(asks));
  for (auto& answer : results) {
    CO_TRY(answer);
    all.exists |= answer->exists;
    all.version = std::max(all.version, answer->version);
    all.end = std::max(all.end, answer->end);
  }
  co_return all;
}

Task<Result<bool>> ShardRebuilder::exists(GroupRef group, ChunkId chunk, std::vector<OsdId> members,
                                          std::optional<OsdId>& failed) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return fail(ended());
  // Most chunks have a shard here, which saves a call to every member.
  auto own = co_await stat(group, chunk, map_.self());
  CO_TRY(own);
  if (own->exists) co_return true;
  std::erase(members, map_.self());
  std::vector<Task<Result<MemberDigest>>> asks;
  for (OsdId id : members) asks.push_back(stat(group, chunk, id));
  const auto answers = co_await whenAll(env_.reactor, std::move(asks));
  if (std::ranges::any_of(answers, [](const auto& a) { return a && a->exists; })) co_return true;
  for (size_t i = 0; i < members.size(); ++i) {
    if (answers[i]) continue;
    failed = members[i];
    co_return fail(answers[i].error());
  }
  co_return false;
}

// ---- A member that joins ----

// The correct contents of the member's shard: read from an in-sync holder, or decoded.
Task<Result<ShardRebuilder::Expected>> ShardRebuilder::expected(const GroupRef& group,
                                                                ChunkId chunk, Holder member,
                                                                BlockRange rows) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return fail(ended());
  auto decoded = co_await reader_.contents(group, chunk, ShardSet{1} << member.shard, rows);
  CO_TRY(decoded);
  const bool firstStored = rows.from == 0 && std::ranges::any_of(decoded->rows, [](const auto& r) {
                             return !r.second.hole && r.second.crcs.front() != crc32cZeroBlock();
                           });
  co_return Expected{std::move(decoded->rows.at(member.shard)), decoded->fetchedBytes, firstStored};
}

// Works row by row. Rows that cannot be decoded are marked as lost on the member too.
Task<Result<Equalizer::Progress>> ShardRebuilder::levelDamaged(GroupRef group, ChunkId chunk,
                                                               Holder member, BlockRange rows,
                                                               ChunkVersion version) {
  Equalizer::Progress all;
  for (uint32_t row = rows.from; row < rows.to; ++row) {
    const BlockRange one{row, row + 1};
    auto good = co_await expected(group, chunk, member, one);
    if (!good && good.error().code != Errc::kCorrupt) co_return fail(good.error());
    auto some = good ? co_await equalizer_.level(group, chunk, member, one, *good, version)
                     : co_await equalizer_.lose(group, chunk, member, row, version, good.error());
    CO_TRY(some);
    all += *some;
  }
  co_return all;
}

Task<Result<std::optional<Equalizer::Progress>>> ShardRebuilder::stretch(
    GroupRef group, ChunkId chunk, Holder member, BlockRange rows, ChunkVersion version) {
  auto entry = chunks_.use(chunk);
  auto guard = co_await entry->lock.lock(rows.from, rows.to, false);
  // A removal has started, but may fail. Check whether the chunk still exists.
  if (chunks_.buried(chunk)) {
    auto now = co_await survey(group, chunk, member.id);
    CO_TRY(now);
    if (!now->exists) co_return std::nullopt;
  }
  auto good = co_await expected(group, chunk, member, rows);
  if (!good && good.error().code == Errc::kCorrupt) {
    guard.unlock();
    guard = co_await entry->lock.lock(rows.from, rows.to, true);
    const auto healed = co_await heal(group, chunk, rows);
    if (!healed && healed.error().code == Errc::kCorrupt && !damage_.lost().contains(chunk))
      damage_.suspect(group->id, chunk, {0, kBlocksPerChunk});
    good = co_await expected(group, chunk, member, rows);
  }
  auto some = good ? co_await equalizer_.level(group, chunk, member, rows, *good, version)
                   : co_await levelDamaged(group, chunk, member, rows, version);
  CO_TRY(some);
  if (good) some->fetched = good->fetchedBytes;
  some->firstStored = good && good->firstStored;
  co_return *some;
}

Task<Result<uint64_t>> ShardRebuilder::rows(GroupRef group, ChunkId chunk, Holder member,
                                            BlockSet rows, Throttle& throttle) {
  auto entry = chunks_.use(chunk);
  auto known = co_await survey(group, chunk, member.id);
  CO_TRY(known);
  if (!known->exists) co_return co_await removeThere(group, chunk, member);
  uint64_t sent = 0;
  bool told = false;  // the member has our version
  bool exists = false, firstStored = false;
  const std::vector<BlockSet> parts = rows.parts(kStretch, kRowPiecesAtOnce);
  // A decoded row needs K-1 blocks from other OSDs, and one block goes to the member.
  const Pool* pool = reader_.pool(group->id);
  const uint64_t rowBytes = pool == nullptr ? 0 : pool->needed() * kBlockSize;
  uint32_t end = known->end;
  uint32_t from = 0;  // next row, if rows.isAll()
  for (size_t next = 0;
       rows.isAll() ? from == 0 || uint64_t{from} * kBlockSize < end : next < parts.size();) {
    const uint64_t count = rows.isAll() ? kStretch : parts[next].count();
    auto turn = co_await throttle.limitedTurn(count * rowBytes, kTurnWeight,
                                              map_.spare(group->id.pool, group->id.pg));
    turn.covers(rows.isAll() ? blocksOf(0, end).to - from : count);
    if (group->over) turn.transferred(0);
    std::vector<Task<Result<std::optional<Equalizer::Progress>>>> some;
    if (rows.isAll()) {
      // The rows past the end travel as a hole only if they are fetched separately.
      const uint32_t to = from + kStretch, split = std::clamp(blocksOf(0, end).to, from, to);
      for (BlockRange range : {BlockRange{from, split}, BlockRange{split, to}})
        if (range.from != range.to)
          some.push_back(stretch(group, chunk, member, range, known->version));
      from = to;
    } else {
      for (BlockRange range : parts[next++].ranges())
        some.push_back(stretch(group, chunk, member, range, known->version));
    }
    bool gone = false;
    uint64_t transferred = 0;
    auto results = co_await whenAll(env_.reactor, std::move(some));
    for (auto& done : results) {
      CO_TRY(done);
      gone |= !*done;
      if (!*done) continue;
      const Equalizer::Progress& p = **done;
      sent += p.sent;
      transferred += p.fetched + p.sent;
      end = std::max(end, p.theirEnd);
      exists |= p.changed || p.theirVersion != ChunkVersion{};
      firstStored |= p.firstStored;
      told |= p.changed || p.theirVersion >= known->version;
    }
    turn.transferred(transferred);
    if (gone) co_return co_await removeThere(group, chunk, member);
  }
  if (told) co_return sent;
  // Pass on the version: the member's history must be correct when it is later asked for changes.
  auto guard = co_await entry->lock.lock(0, 1, false);
  if (chunks_.buried(chunk)) {
    auto now = co_await survey(group, chunk, member.id);
    CO_TRY(now);
    if (!now->exists) co_return sent;
  }
  // touch() zeroes a hole, so a hole must be seen under this lock. Otherwise it only reserves the
  // block, which is harmless even if the row has changed since it was read.
  bool hole = false;
  if (!firstStored) {
    auto good = co_await expected(group, chunk, member, {0, 1});
    // A row that cannot be decoded is no known hole, and must not keep the member out.
    if (!good && good.error().code != Errc::kCorrupt) co_return fail(good.error());
    hole = good && good->hole;
  }
  CO_TRY(co_await equalizer_.touch(group, chunk, member, hole, exists, known->version));
  co_return sent;
}

// Removes a chunk that no in-sync member has. With the whole chunk locked, no write is creating it.
Task<Result<uint64_t>> ShardRebuilder::removeThere(GroupRef group, ChunkId chunk, Holder member) {
  auto entry = chunks_.use(chunk);
  auto guard = co_await entry->lock.lock(0, kBlocksPerChunk, false);
  auto known = co_await survey(group, chunk, member.id);
  CO_TRY(known);
  if (known->exists) co_return fail(Errc::kBusyTryLater, "the chunk was created in the meantime");
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return fail(ended());
  auto removal = store_.lastChange(inStore(chunk, lists->shardOf(map_.self())));
  CO_TRY(removal);
  auto theirs = co_await members_.stat(member.id, group->id, chunk);
  CO_TRY(theirs);
  if (!theirs->exists && !*removal) co_return uint64_t{0};
  Mutation gone;
  gone.kind = Mutation::Kind::kRemove;
  gone.removed = {chunk, staged(chunk)};
  const ChunkVersion number = *removal ? (*removal)->version : theirs->version;
  CO_TRY(co_await members_.replicate(member, group->id, &gone, number, {}));
  co_return uint64_t{0};
}

// ---- Damage ----

Task<Result<uint64_t>> ShardRebuilder::writeBlocks(const GroupRef& group, ChunkId chunk,
                                                   uint8_t shard, BlockRange rows,
                                                   const ReadData& data) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return fail(ended());
  Mutation m;
  m.kind = data.hole ? Mutation::Kind::kZero : Mutation::Kind::kWrite;
  m.chunk = chunk;
  m.offset = static_cast<uint32_t>(rows.from * kBlockSize);
  m.length = static_cast<uint32_t>((rows.to - rows.from) * kBlockSize);
  m.data = data.data;
  m.crcs = data.crcs;
  std::vector<OsdId> holders;
  for (OsdId id : lists->osds)
    if (lists->shardOf(id) == shard) holders.push_back(id);
  for (OsdId id : holders) {
    // No new number, because the chunk's contents do not change.
    CO_TRY(co_await replicator_.send(group, id, shard, m, {}, {}));
    env_.log.warning(
        "a damaged block was repaired",
        {{"chunk", chunk.value}, {"shard", shard}, {"row", rows.from}, {"osd", id.value}});
  }
  probe_.healed += rows.to - rows.from;
  co_return rows.to - rows.from;
}

Task<Result<uint64_t>> ShardRebuilder::heal(GroupRef group, ChunkId chunk, BlockRange rows) {
  const ShardSet held = reader_.held(group);
  auto read = co_await reader_.rows(group, chunk, held, rows);
  if (read && read->damaged == 0) co_return uint64_t{0};
  if (!read && read.error().code != Errc::kCorrupt) co_return fail(read.error());
  if (rows.to - rows.from > 1) {
    // Bisect to find the damaged rows.
    const uint32_t middle = rows.from + (rows.to - rows.from) / 2;
    auto low = co_await heal(group, chunk, {rows.from, middle});
    auto high = co_await heal(group, chunk, {middle, rows.to});
    // kCorrupt must not hide a row that may still be repaired.
    if (!high && high.error().code != Errc::kCorrupt) co_return high;
    CO_TRY(low);
    CO_TRY(high);
    co_return *low + *high;
  }
  uint64_t written = 0;
  if (!read) {
    const ShardRows salvaged = co_await salvager_.salvage(group, chunk, rows.from);
    for (const auto& [shard, data] : salvaged) {
      auto done = co_await writeBlocks(group, chunk, shard, rows, data);
      CO_TRY(done);
      written += *done;
    }
    if (written != 0) read = co_await reader_.rows(group, chunk, held, rows);
    if (!read && read.error().code != Errc::kCorrupt) co_return fail(read.error());
  }
  if (!read) {
    ++probe_.unhealed;
    env_.log.error("a row is damaged on more shards than can be rebuilt",
                   {{"chunk", chunk.value}, {"row", rows.from}});
    co_return fail(read.error());
  }
  for (const auto& [shard, data] : read->rows) {
    if ((read->damaged & ShardSet{1} << shard) == 0) continue;
    auto done = co_await writeBlocks(group, chunk, shard, rows, data);
    CO_TRY(done);
    written += *done;
  }
  co_return written;
}

// True if `shards` are consistent in this row: reconstructs the others from the first K of them,
// and compares.
bool ShardRebuilder::agree(const ShardLayout& l, const ShardRows& rows, ShardSet shards,
                           uint32_t row) {
  std::vector<const uint8_t*> from(l.shards(), nullptr);
  std::vector<uint8_t*> into(l.shards(), nullptr);
  const Buffer zeros = env_.buffers.zeroed(kBlockSize);
  ShardSet sources = 0, rest = 0;
  for (const auto& [shard, data] : rows) {
    if ((shards & ShardSet{1} << shard) == 0) continue;
    (std::popcount(sources) < static_cast<int>(l.data) ? sources : rest) |= ShardSet{1} << shard;
    from[shard] = data.hole ? zeros.data() : data.data.data() + row * kBlockSize;
  }
  const Buffer made = env_.buffers.get(l.shards() * kBlockSize);
  for (uint8_t s = 0; s < l.shards(); ++s) into[s] = made.data() + s * kBlockSize;
  if (!reader_.code(l).reconstruct(from, sources, into, rest, kBlockSize)) return true;
  for (uint8_t s = 0; s < l.shards(); ++s)
    if ((rest & ShardSet{1} << s) != 0 && std::memcmp(from[s], into[s], kBlockSize) != 0)
      return false;
  return true;
}

// The first row of `rows` whose blocks in `read` are all intact but inconsistent with each other.
Result<std::optional<uint32_t>> ShardRebuilder::firstWrong(const Group& group, BlockRange rows,
                                                           const ShardReader::Decoded& read) {
  const Pool* pool = reader_.pool(group.id);
  if (group.over || pool == nullptr) return fail(ended());
  const ShardLayout l = ShardLayout::of(*pool);
  if (std::ranges::all_of(read.rows, [](const auto& r) { return r.second.hole; }))
    return std::nullopt;
  for (uint32_t row = 0; row < rows.to - rows.from; ++row)
    if (!agree(l, read.rows, read.read, row)) return rows.from + row;
  return std::nullopt;
}

// Repairs a shard that is wrong despite valid checksums: the one without which the others are
// consistent. Identifying it needs at least K+2 shards.
Task<Result<uint64_t>> ShardRebuilder::mendRow(GroupRef group, ChunkId chunk, uint32_t row) {
  const Pool* pool = reader_.pool(group->id);
  if (group->over || pool == nullptr) co_return fail(ended());
  const ShardLayout l = ShardLayout::of(*pool);
  const ShardSet held = reader_.held(group);
  const BlockRange rows{row, row + 1};
  auto read = co_await reader_.rows(group, chunk, held, rows);
  CO_TRY(read);
  if (read->read != held) co_return fail(Errc::kUnavailable, "not all shards can be read now");
  std::vector<uint8_t> suspects;
  if (std::popcount(held) >= static_cast<int>(l.data) + 2)
    for (uint8_t s = 0; s < l.shards(); ++s)
      if ((held & ShardSet{1} << s) != 0 && agree(l, read->rows, held & ~(ShardSet{1} << s), 0))
        suspects.push_back(s);
  if (suspects.size() != 1) {
    ++probe_.unhealed;
    env_.log.error("the shards of a row are inconsistent, and the wrong shard cannot be identified",
                   {{"chunk", chunk.value}, {"row", row}});
    co_return fail(Errc::kCorrupt, "row " + std::to_string(row) + " of chunk " +
                                       std::to_string(chunk.value) +
                                       ": its shards are inconsistent");
  }
  const ShardSet wrong = ShardSet{1} << suspects.front();
  auto right = co_await reader_.rows(group, chunk, wrong, rows, wrong);
  CO_TRY(right);
  co_return co_await writeBlocks(group, chunk, suspects.front(), rows,
                                 right->rows.at(suspects.front()));
}

Task<Result<uint64_t>> ShardRebuilder::mend(GroupRef group, ChunkId chunk, BlockRange rows) {
  auto written = co_await heal(group, chunk, rows);
  CO_TRY(written);
  for (BlockRange rest = rows; rest.from < rest.to;) {
    auto read = co_await reader_.rows(group, chunk, reader_.held(group), rest);
    CO_TRY(read);
    auto wrong = firstWrong(*group, rest, *read);
    CO_TRY(wrong);
    if (!*wrong) break;
    auto mended = co_await mendRow(group, chunk, **wrong);
    CO_TRY(mended);
    *written += *mended;
    rest.from = **wrong + 1;
  }
  co_return written;
}

Task<Result<uint64_t>> ShardRebuilder::scrub(GroupRef group, ChunkId chunk, Throttle& throttle) {
  auto entry = chunks_.use(chunk);
  auto known = co_await survey(group, chunk, {});
  CO_TRY(known);
  uint64_t written = 0;
  Result<void> outcome;
  for (uint32_t from = 0; uint64_t{from} * kBlockSize < known->end; from += kStretch) {
    auto turn = co_await throttle.turn();
    const BlockRange rows{from, std::min(from + kStretch, blocksOf(0, known->end).to)};
    auto guard = co_await entry->lock.lock(rows.from, rows.to, false);
    if (chunks_.buried(chunk)) co_return written;
    auto read = co_await reader_.rows(group, chunk, reader_.held(group), rows);
    if (!read && read.error().code != Errc::kCorrupt) co_return fail(read.error());
    if (read && read->damaged == 0 && (reader_.held(group) & ~read->read) != 0)
      co_return fail(Errc::kUnavailable, "not all shards can be read now");
    auto wrong = read && read->damaged == 0 ? firstWrong(*group, rows, *read)
                                            : Result<std::optional<uint32_t>>(rows.from);
    CO_TRY(wrong);
    if (!*wrong) continue;
    guard.unlock();
    guard = co_await entry->lock.lock(rows.from, rows.to, true);
    if (chunks_.buried(chunk)) co_return written;
    auto mended = co_await mend(group, chunk, rows);
    if (mended)
      written += *mended;
    else if (mended.error().code == Errc::kCorrupt)
      outcome = fail(mended.error());
    else
      co_return mended;
  }
  CO_TRY(outcome);
  co_return written;
}

Task<Result<std::vector<BlockRange>>> ShardRebuilder::lost(GroupRef group, ChunkId chunk,
                                                           Throttle& throttle) {
  const Pool* pool = reader_.pool(group->id);
  if (group->over || pool == nullptr) co_return fail(ended());
  const ShardLayout l = ShardLayout::of(*pool);
  auto known = co_await survey(group, chunk, {});
  CO_TRY(known);
  auto entry = chunks_.use(chunk);
  std::set<uint32_t> blocks;
  for (uint32_t from = 0; uint64_t{from} * kBlockSize < known->end; from += kStretch) {
    auto turn = co_await throttle.turn();
    const BlockRange rows{from, from + kStretch};
    auto guard = co_await entry->lock.lock(rows.from, rows.to, false);
    if (co_await reader_.rows(group, chunk, l.dataShards(), rows)) continue;
    for (uint32_t row = rows.from; row < rows.to; ++row) {
      auto all = co_await reader_.rows(group, chunk, l.dataShards(), {row, row + 1});
      if (all) continue;
      if (all.error().code != Errc::kCorrupt) co_return fail(all.error());
      for (uint8_t shard = 0; shard < l.data; ++shard) {
        const uint32_t block = l.blockAt(shard, row);
        if (block >= kBlocksPerChunk) continue;
        auto one = co_await reader_.direct(group, chunk, shard, {row, row + 1});
        if (!one && one.error().code == Errc::kBusyTryLater) co_return fail(one.error());
        if (!one) blocks.insert(block);
      }
    }
  }
  std::vector<BlockRange> ranges;
  for (uint32_t block : blocks) addBlock(ranges, block);
  co_return ranges;
}

}  // namespace cairn::osd
