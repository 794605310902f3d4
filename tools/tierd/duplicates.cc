#include "tools/tierd/duplicates.h"

#include <xxhash.h>
#include <functional>

#include <algorithm>
#include <optional>
#include <ranges>
#include <tuple>
#include <utility>

#include "tools/tierd/mover.h"

namespace cairn::tiering {
namespace {

constexpr size_t kChunksAtOnce = 16;
constexpr uint32_t kSampleBytes = 16 * kKiB;

// A member whose part of the chunk has a block in each row that has data. A data shard of a small
// chunk can be empty. Unset, which means the primary, if no parity shard is in sync.
OsdId fullestMember(const Pool* pool, ChunkId chunk) {
  if (pool == nullptr || !pool->erasureCoded()) return {};
  const PlacementGroup& group = pool->pgs[pool->pgOf(chunk).value];
  for (OsdId member : group.osds)
    if (group.shardOf(member) >= pool->ecData) return member;
  return {};
}

}  // namespace

bool DuplicateSearch::add(FileInfo file) {
  if (!added_.insert(file.ino).second) return false;
  const std::vector<FileChunk> chunks = std::exchange(file.chunks, {});
  const FileInfo& kept = files_.emplace_back(std::move(file));
  for (const FileChunk& chunk : chunks) {
    const uint64_t length = bytesInChunk(kept.size, chunk.index);
    if (length == 0) continue;
    chunks_.push_back({.id = chunk.id,
                       .key = length,
                       .file = &kept,
                       .pool = chunk.pool,
                       .index = chunk.index,
                       .end = static_cast<uint32_t>(roundUp(length, kBlockSize))});
  }
  return true;
}

Task<Result<DuplicatePlan>> DuplicateSearch::run() {
  regroup();
  CO_TRY(co_await examineAll(&DuplicateSearch::sample));
  regroup();
  CO_TRY(co_await examineAll(&DuplicateSearch::measure));
  regroup([this](Group group) { dropIfShared(group); });
  CO_TRY(co_await examineAll(&DuplicateSearch::fingerprint));
  regroup([this](Group group) { planGroup(group); });
  for (Move& move : moves_ | std::views::values) {
    std::ranges::sort(move.file.chunks, {}, &FileChunk::index);
    plan_.moves.push_back(std::move(move));
  }
  co_return std::move(plan_);
}

void DuplicateSearch::regroup(const std::function<void(Group)>& visit) {
  std::ranges::sort(chunks_, {}, [](const Candidate& c) { return std::tie(c.pool, c.key, c.id); });
  for (auto first = chunks_.begin(), end = first; first != chunks_.end(); first = end) {
    end = std::find_if(first, chunks_.end(), [&](const Candidate& c) {
      return c.pool != first->pool || c.key != first->key;
    });
    if (end - first == 1)
      first->dropped = true;
    else if (visit)
      visit({first, end});
  }
  std::erase_if(chunks_, std::mem_fn(&Candidate::dropped));
}

Task<Result<void>> DuplicateSearch::examineAll(Examine examine) {
  Result<void> outcome;
  TaskScope scope(link_.env().reactor);
  next_ = 0;
  for (size_t i = 0; i < kChunksAtOnce; ++i) scope.spawn(examineNext(examine, outcome));
  co_await scope.join();
  std::erase_if(chunks_, std::mem_fn(&Candidate::dropped));
  co_return outcome;
}

Task<void> DuplicateSearch::examineNext(Examine examine, Result<void>& outcome) {
  while (outcome && next_ < chunks_.size()) {
    Candidate& chunk = chunks_[next_++];
    auto done = co_await examineOne(examine, chunk);
    if (done) continue;
    chunk.dropped = true;
    const Errc code = done.error().code;
    if (code == Errc::kCorrupt || code == Errc::kIo)
      plan_.unreadable.try_emplace(chunk.file->path, done.error());
    else if (code != Errc::kStale)  // kStale: removed since the walk
      outcome = std::move(done);
  }
}

// A search can take hours, so it waits out the restart of a daemon.
Task<Result<void>> DuplicateSearch::examineOne(Examine examine, Candidate& chunk) {
  const Candidate before = chunk;
  Reactor& reactor = link_.env().reactor;
  for (std::optional<TimePoint> stalledSince;; chunk = before) {
    auto done = co_await link_.refresh();
    if (done) done = co_await std::invoke(examine, this, chunk);
    if (done || !done.error().retryable()) co_return done;
    if (!stalledSince) stalledSince = reactor.now();
    if (reactor.now() - *stalledSince >= kCommandPatience) co_return done;
    if (co_await stop_.waitFor(kBetweenTries)) co_return fail(Errc::kCanceled);
  }
}

// The sample comes from the middle, because different files often begin with the same header.
Task<Result<void>> DuplicateSearch::sample(Candidate& chunk) {
  const auto middle = static_cast<uint32_t>(chunk.end / 2 / kBlockSize * kBlockSize);
  return hashRange(chunk, middle, std::min(kSampleBytes, chunk.end - middle));
}

Task<Result<void>> DuplicateSearch::measure(Candidate& chunk) {
  const TimePoint began = link_.env().reactor.now();
  auto stored = co_await storedRanges(link_, {chunk.pool, chunk.id});
  CO_TRY(stored);
  // A clone has the holes of its original, so only chunks with the same holes count as equal.
  for (const auto& [from, to] : stored->ranges.intervals()) {
    const uint64_t range[] = {from, to};
    chunk.key = XXH3_64bits_withSeed(range, sizeof range, chunk.key);
  }
  chunk.bytes = static_cast<uint32_t>(stored->bytes);
  chunk.end = stored->end;
  const OsdId member = fullestMember(link_.map().pool(chunk.pool), chunk.id);
  auto reply = co_await link_.askMember(member, chunk.pool, chunk.id, [&](auto request) {
    chunk.pg = PgIndex(request.getPg());
    request.initStat().setChunk(chunk.id.value);
    request.getStat().setOwn(true);
  });
  CO_TRY(reply);
  const auto stat = reply->body<schema::OsdReply>().getStat();
  chunk.shared = stat.getOwn() * 2 < stat.getBlocks();
  // A clone would lose the space that fallocate(2) has reserved.
  const bool reserves = stat.getBlocks() * kBlockSize > stored->bytes;
  chunk.dropped = stored->bytes == 0 || reserves;
  co_return co_await rest(began);
}

Task<Result<void>> DuplicateSearch::fingerprint(Candidate& chunk) {
  for (uint32_t at = 0; at < chunk.end; at += kMaxIoBytes)
    CO_TRY(co_await hashRange(chunk, at, std::min<uint32_t>(kMaxIoBytes, chunk.end - at)));
  co_return Result<void>{};
}

Task<Result<void>> DuplicateSearch::hashRange(Candidate& chunk, uint32_t offset, uint32_t length) {
  const TimePoint began = link_.env().reactor.now();
  auto crcs = co_await readChecksums(link_, {chunk.pool, chunk.id}, offset, length);
  CO_TRY(crcs);
  chunk.key = XXH3_64bits_withSeed(crcs->data(), std::span(*crcs).size_bytes(), chunk.key);
  co_return co_await rest(began);
}

Task<Result<void>> DuplicateSearch::rest(TimePoint workBegan) {
  return pacer_.rest(link_.env().reactor.now() - workBegan, kChunksAtOnce, false);
}

// Spares a second run the fingerprints of the chunks that the first run has dealt with.
void DuplicateSearch::dropIfShared(Group group) {
  const Candidate& first = group.front();
  if (!std::ranges::all_of(group, [&](const Candidate& c) { return c.shared && c.pg == first.pg; }))
    return;
  plan_.sharedBytes += (group.size() - 1) * first.bytes;
  for (Candidate& chunk : group) chunk.dropped = true;
}

// No OSD records which chunks share a block. Equal chunks that are `shared` and lie in the same
// placement group are assumed to share with each other; they are a *family*. The original comes
// from the largest family, so that the fewest chunks are replaced.
void DuplicateSearch::planGroup(Group group) {
  std::map<PgIndex, size_t> families;  // the number of members
  for (const Candidate& chunk : group)
    if (chunk.shared && ++families[chunk.pg] > 1) plan_.sharedBytes += chunk.bytes;
  const Candidate& original = *std::ranges::max_element(
      group, {}, [&](const Candidate& c) { return c.shared ? families.at(c.pg) : 0; });
  for (const Candidate& chunk : group) {
    if (&chunk == &original || (chunk.shared && chunk.pg == original.pg)) continue;
    const bool frees = !chunk.shared || --families.at(chunk.pg) == 0;
    Move& move = moves_[{chunk.file->ino, chunk.pool}];
    if (!move.file.ino) move = {*chunk.file, {.pool = chunk.pool}, Reason::kDuplicate};
    move.file.chunks.push_back(
        {chunk.index, chunk.id, chunk.pool, frees ? chunk.bytes : 0, original.id});
    plan_.originals.try_emplace(original.id, original.file->path);
  }
}

}  // namespace cairn::tiering
