#include "osd/service/sharer.h"

#include <algorithm>

#include "osd/service/erasure/shard_ids.h"
#include "osd/service/peering.h"

namespace cairn::osd {

namespace {
// Blocks that are locked together. Bounds the wait of a client's write.
constexpr uint32_t kCloneWindow = 1024;
static_assert(kCloneWindow / 2 <= BlockSet::kMostRanges, "a window's set never becomes all()");
constexpr size_t kClonesAtOnce = 64, kDecodedAtOnce = 8;
constexpr BlockRange kWholeChunk{0, kBlocksPerChunk};
}  // namespace

// Lives as long as its joiner. Lock order: `order`, `alone`, a turn of the throttle, chunks.
struct Sharing {
  explicit Sharing(Reactor& reactor) : order(reactor), alone(reactor) {}
  AsyncMutex order;  // keeps the backlog's order, in which a source comes before its clones
  RangeLock alone;   // exclusive for a chunk that shares, so that its sources are complete
  std::map<OsdId, PlaceIndex> indexes;  // by witness: chunks that the joiner has
};

// One chunk for one joiner.
struct Sharer::Job {
  GroupRef group;
  Joiner& joiner;
  ChunkId chunk;
  BlockSet blocks;
  std::vector<Holder> witnesses = {};    // in sync, one for each shard, ascending by shard
  size_t needed = 1;                     // witnesses that prove two blocks equal
  std::vector<ChunkPlaces> places = {};  // of the chunk: on each witness, then on the joiner
  std::vector<bool> left = {};           // by block: it may still differ

  [[nodiscard]] Holder target() const { return {joiner.id, joiner.shard}; }
  [[nodiscard]] std::vector<Holder> everyMember() const {
    std::vector<Holder> all = witnesses;
    all.push_back(target());
    return all;
  }
  // A data shard that has to be decoded may be unchanged in a row that differs on the witnesses.
  [[nodiscard]] bool hashesHelp() const { return needed > 1 && joiner.shard < needed; }
};

// The block from which the joiner may be able to clone one block.
struct Sharer::Origin {
  ChunkId chunk;      // 0: none
  int32_t shift = 0;  // source block number minus target block number
  auto operator<=>(const Origin&) const = default;
};

// The blocks of one window that have the same origin.
struct Sharer::Match {
  Origin origin;
  std::vector<uint32_t> blocks;  // ascending

  [[nodiscard]] uint32_t sourceOf(uint32_t block) const {
    return static_cast<uint32_t>(static_cast<int32_t>(block) + origin.shift);
  }
};

Task<Result<uint64_t>> Sharer::bring(GroupRef group, Joiner& joiner, ChunkId chunk, BlockSet blocks,
                                     Copy copy) {
  if (!joiner.sharing) joiner.sharing = std::make_shared<Sharing>(env_.reactor);
  Sharing& sharing = *joiner.sharing;
  Job job{std::move(group), joiner, chunk, std::move(blocks)};
  auto inOrder = co_await sharing.order.lock();
  CO_TRY(chooseWitnesses(job));
  // kNotSupported: a member of an older release does not tell its places.
  const auto shared = co_await shares(job);
  if (!shared && shared.error().code != Errc::kNotSupported) co_return fail(shared.error());
  const auto guard = co_await sharing.alone.lock(0, 1, shared.value_or(false));
  inOrder.unlock();
  if (!shared.value_or(false)) co_return co_await copy(job.blocks);

  const auto cloned = co_await cloneAll(job);
  if (!cloned && cloned.error().code == Errc::kNotSupported) co_return co_await copy(job.blocks);
  CO_TRY(cloned);
  auto sent = co_await copyRest(job, copy);
  CO_TRY(sent);
  for (size_t i = 0; i < job.witnesses.size(); ++i)
    sharing.indexes[job.witnesses[i].id].add(chunk, job.places[i].runs);
  co_return sent;
}

// ---- Witnesses ----

Result<void> Sharer::chooseWitnesses(Job& job) const {
  const PlacementGroup* lists = groups_.lists(job.group->id);
  if (job.group->over || job.joiner.over || lists == nullptr)
    return fail(Errc::kStaleEpoch, "the member left the group");
  std::map<uint8_t, OsdId> holders;  // the primary rather than another
  for (OsdId id : members_.sources(job.group->id)) holders.try_emplace(lists->shardOf(id), id);
  if (auto same = holders.find(job.joiner.shard); same != holders.end()) {
    job.witnesses.emplace_back(same->second, same->first);
    return {};
  }
  for (auto [shard, id] : holders) job.witnesses.emplace_back(id, shard);
  job.needed = groups_.pool(job.group->id)->needed();
  return {};
}

Task<Result<ChunkPlaces>> Sharer::ask(GroupId group, Holder member, ChunkId chunk,
                                      BlockRange blocks) {
  if (member.id == map_.self()) co_return placesHere(store_, inStore(chunk, member.shard), blocks);
  co_return co_await members_.places(member, group, chunk, blocks);
}

Task<Result<std::vector<ChunkPlaces>>> Sharer::askAll(GroupId group, std::vector<Holder> members,
                                                      ChunkId chunk, BlockRange blocks) {
  std::vector<Task<Result<ChunkPlaces>>> asks;
  asks.reserve(members.size());
  for (Holder member : members) asks.push_back(ask(group, member, chunk, blocks));
  std::vector<ChunkPlaces> all;
  auto results = co_await whenAll(env_.reactor, std::move(asks));
  for (auto& answer : results) {
    CO_TRY(answer);
    all.push_back(std::move(*answer));
  }
  co_return all;
}

Task<Result<bool>> Sharer::shares(const Job& job) {
  std::vector<Holder> asked = job.witnesses;
  // A parity shard has a block in every row that holds data, so its answer is enough.
  if (asked.back().shard >= job.needed) asked.erase(asked.begin(), asked.end() - 1);
  auto all = co_await askAll(job.group->id, std::move(asked), job.chunk, kWholeChunk);
  CO_TRY(all);
  co_return std::ranges::any_of(*all, &ChunkPlaces::shares);
}

// ---- Finding sources ----

// The chunks of the group that share blocks on the witness; perhaps without those that the joiner
// lacks.
Task<Result<std::set<ChunkId>>> Sharer::sharingChunks(const Job& job, Holder witness) {
  if (witness.id != map_.self()) co_return co_await members_.sharing(witness.id, job.group->id);
  auto all = changesHere(store_, inStore(job.group->id, witness.shard), {});
  CO_TRY(all);
  std::set<ChunkId> found;
  for (const Changed& c : *all) {
    if (c.removed || isStaged(c.chunk) || job.joiner.lacks(c.chunk)) continue;
    co_await yield(env_.reactor);
    if (job.group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
    auto places = placesHere(store_, inStore(c.chunk, witness.shard));
    CO_TRY(places);
    if (places->shares) found.insert(c.chunk);
  }
  co_return found;
}

// Adds the chunks that the joiner had from the start, and those that were cloned since it got them.
Task<Result<void>> Sharer::updateIndexes(const Job& job) {
  // After a failure the next call starts anew.
  auto indexes = std::exchange(job.joiner.sharing->indexes, {});
  const std::set<ChunkId> cloned = std::exchange(job.joiner.cloned, {});
  for (Holder witness : job.witnesses) {
    Result<std::set<ChunkId>> chunks = cloned;
    if (!indexes.contains(witness.id)) chunks = co_await sharingChunks(job, witness);
    CO_TRY(chunks);
    PlaceIndex& index = indexes[witness.id];
    for (ChunkId chunk : *chunks) {
      if (job.joiner.lacks(chunk)) continue;
      co_await yield(env_.reactor);
      auto places = co_await ask(job.group->id, witness, chunk, kWholeChunk);
      CO_TRY(places);
      index.add(chunk, places->runs);
    }
  }
  job.joiner.sharing->indexes = std::move(indexes);
  co_return Result<void>{};
}

// By block. Of several chunks the newest is taken: among snapshots it is the direct predecessor.
std::vector<Sharer::Origin> Sharer::originsOf(const Job& job) {
  std::vector<Origin> origins(job.left.size());
  ChunkId newest;
  const PlaceIndex::Visit note = [&](BlockRange blocks, ChunkId source, uint32_t first) {
    if (source == job.chunk) return;
    newest = std::max(newest, source);
    const Origin origin{source, static_cast<int32_t>(first) - static_cast<int32_t>(blocks.from)};
    for (uint32_t block = blocks.from; block < blocks.to; ++block)
      if (source > origins[block].chunk) origins[block] = origin;
  };
  for (size_t i = 0; i < job.witnesses.size(); ++i)
    for (const PlacedRun& run : job.places[i].runs)
      job.joiner.sharing->indexes.at(job.witnesses[i].id).find(run, note);
  if (job.hashesHelp()) std::ranges::replace(origins, Origin{}, Origin{newest, 0});
  return origins;
}

// ---- Cloning ----

Task<Result<void>> Sharer::cloneAll(Job& job) {
  auto places = co_await askAll(job.group->id, job.everyMember(), job.chunk, kWholeChunk);
  CO_TRY(places);
  job.places = std::move(*places);
  uint32_t end = job.blocks.ranges().empty() ? 0 : job.blocks.ranges().back().to;
  for (const ChunkPlaces& member : job.places) end = std::max(end, member.end());
  job.left.assign(end, job.blocks.isAll());
  for (BlockRange range : job.blocks.ranges())
    std::fill(job.left.begin() + range.from, job.left.begin() + range.to, true);

  CO_TRY(co_await updateIndexes(job));
  std::vector<Origin> origins = originsOf(job);
  // In the index, a removed chunk hides older chunks that reference the same places.
  if (std::ranges::any_of(origins, [&](const Origin& o) { return chunks_.buried(o.chunk); })) {
    job.joiner.sharing->indexes.clear();
    CO_TRY(co_await updateIndexes(job));
    origins = originsOf(job);
  }
  for (uint32_t from = 0; from < end; from += kCloneWindow) {
    std::map<Origin, std::vector<uint32_t>> matches;
    for (uint32_t block = from; block < std::min(end, from + kCloneWindow); ++block)
      if (job.left[block] && origins[block].chunk) matches[origins[block]].push_back(block);
    for (auto& [origin, blocks] : matches)
      CO_TRY(co_await cloneFrom(job, Match{origin, std::move(blocks)}));
  }
  co_return Result<void>{};
}

Task<Result<void>> Sharer::cloneFrom(Job& job, Match match) {
  const GroupId group = job.group->id;
  const ChunkId source = match.origin.chunk;
  const BlockRange to{match.blocks.front(), match.blocks.back() + 1};
  const BlockRange from{match.sourceOf(to.from), match.sourceOf(to.to)};
  auto turn = co_await throttle_.turn(1, map_.spare(group.pool, group.pg));
  turn.covers(match.blocks.size());
  const auto low = chunks_.use(std::min(source, job.chunk));
  const auto high = chunks_.use(std::max(source, job.chunk));
  const auto [ofLow, ofHigh] = source < job.chunk ? std::pair(from, to) : std::pair(to, from);
  const auto lowGuard = co_await low->lock.lock(ofLow.from, ofLow.to, false);
  const auto highGuard = co_await high->lock.lock(ofHigh.from, ofHigh.to, false);
  // The backlog of a member that left is not kept up to date.
  if (job.joiner.over) co_return fail(Errc::kStaleEpoch, "the member left the group");
  if (chunks_.buried(source) || chunks_.buried(job.chunk)) co_return Result<void>{};
  auto sources = co_await askAll(group, job.everyMember(), source, from);
  CO_TRY(sources);
  auto targets = co_await askAll(group, job.everyMember(), job.chunk, to);
  CO_TRY(targets);
  ChunkVersion version;
  for (size_t i = 0; i < job.witnesses.size(); ++i) {
    CO_TRY(job.group->counts(job.witnesses[i].id));
    version = std::max(version, (*targets)[i].version);
  }

  const bool current = !job.joiner.lacks(source);
  BlockSet clones, doubtful;
  for (uint32_t block : match.blocks) {
    const uint64_t theirSource = sources->back().placeOf(match.sourceOf(block));
    const uint64_t theirTarget = targets->back().placeOf(block);
    if (theirSource == kNoPlace || (theirTarget != kNoPlace && theirTarget != theirSource))
      continue;
    size_t equal = 0, certain = 0;
    for (size_t i = 0; i < job.witnesses.size(); ++i) {
      const ChunkPlaces &ofSource = (*sources)[i], &ofTarget = (*targets)[i];
      if (ofSource.placeOf(match.sourceOf(block)) != ofTarget.placeOf(block)) continue;
      ++equal;
      // A witness without the chunks may have lost them.
      if (ofSource.version && ofTarget.version) ++certain;
    }
    if (current && certain >= job.needed) {
      job.left[block] = false;
      if (theirTarget == kNoPlace) clones.add({block, block + 1});
    } else if (theirTarget == kNoPlace && (equal >= job.needed || job.hashesHelp())) {
      doubtful.add({block, block + 1});
    }
  }
  for (const BlockSet& part : doubtful.parts(kStretch, kDecodedAtOnce)) {
    std::vector<Task<std::vector<uint32_t>>> checks;
    for (BlockRange rows : part.ranges()) checks.push_back(equalByHash(job, match, rows));
    auto results = co_await whenAll(env_.reactor, std::move(checks));
    for (const auto& rows : results)
      for (uint32_t row : rows) {
        job.left[row] = false;
        clones.add({row, row + 1});
      }
  }
  co_return co_await sendClones(job, match, std::move(clones), version);
}

Task<Result<ReadData>> Sharer::expected(const Job& job, BlockRange rows) {
  if (job.witnesses.front().id == map_.self() && job.witnesses.front().shard == job.joiner.shard)
    co_return co_await store_.read(inStore(job.chunk, job.joiner.shard),
                                   static_cast<uint32_t>(rows.from * kBlockSize),
                                   static_cast<uint32_t>((rows.to - rows.from) * kBlockSize));
  auto decoded = co_await reader_.contents(job.group, job.chunk, bit(job.joiner.shard), rows);
  CO_TRY(decoded);
  co_return std::move(decoded->rows.at(job.joiner.shard));
}

// The rows in which the joiner's source holds the bytes that its target needs. None after an error:
// the copy of these rows meets the same error, and repairs or reports it.
Task<std::vector<uint32_t>> Sharer::equalByHash(const Job& job, const Match& match,
                                                BlockRange rows) {
  std::vector<uint32_t> equal;
  const uint32_t count = rows.to - rows.from;
  auto data = co_await expected(job, rows);
  if (!data) co_return equal;
  auto theirs =
      co_await members_.digest(job.joiner.id, job.group->id, match.origin.chunk,
                               static_cast<uint32_t>(match.sourceOf(rows.from) * kBlockSize),
                               static_cast<uint32_t>(count * kBlockSize));
  if (!theirs) co_return equal;
  const auto wanted = hashesOf(*data, count);
  for (uint32_t i = 0; i < count; ++i)
    if (wanted[i] == theirs->hashes[i]) equal.push_back(rows.from + i);
  co_return equal;
}

Task<Result<void>> Sharer::sendClones(const Job& job, const Match& match, BlockSet blocks,
                                      ChunkVersion version) {
  for (const BlockSet& part : blocks.parts(kCloneWindow, kClonesAtOnce)) {
    std::vector<Task<Result<uint64_t>>> sends;
    for (BlockRange range : part.ranges()) {
      Mutation m;
      m.kind = Mutation::Kind::kClone;
      m.chunk = job.chunk;
      m.offset = static_cast<uint32_t>(range.from * kBlockSize);
      m.length = static_cast<uint32_t>((range.to - range.from) * kBlockSize);
      m.source = match.origin.chunk;
      m.sourceOffset = static_cast<uint32_t>(match.sourceOf(range.from) * kBlockSize);
      sends.push_back(equalizer_.send(job.group, job.target(), std::move(m), version));
    }
    auto results = co_await whenAll(env_.reactor, std::move(sends));
    for (auto& done : results) CO_TRY(done);
  }
  co_return Result<void>{};
}

// `copy` runs also if no block is left: it passes on the chunk's version, or its removal.
Task<Result<uint64_t>> Sharer::copyRest(const Job& job, const Copy& copy) {
  std::vector<BlockRange> ranges;
  for (uint32_t block = 0; block < job.left.size(); ++block)
    if (job.left[block]) addBlock(ranges, block);
  uint64_t sent = 0;
  auto next = ranges.begin();
  do {
    BlockSet some;
    while (next != ranges.end() && some.ranges().size() < BlockSet::kMostRanges) some.add(*next++);
    auto done = co_await copy(std::move(some));
    CO_TRY(done);
    sent += *done;
  } while (next != ranges.end());
  co_return sent;
}

}  // namespace cairn::osd
