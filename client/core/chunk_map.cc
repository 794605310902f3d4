#include "client/core/chunk_map.h"

#include <algorithm>

namespace cairn::client {

namespace {
constexpr uint32_t kMaxAhead = 8;
constexpr uint64_t kMaxChunks = kMaxFileSize / kChunkSize;
}  // namespace

// Merges in the writes and replacements that the MDS does not know yet.
void ChunkMap::put(uint32_t index, ChunkAddr addr) {
  if (auto it = replaced_.find(index); it != replaced_.end()) {
    if (it->second.frozen == addr.chunk)
      addr = it->second.spare;
    else
      replaced_.erase(it);
  }
  if (auto it = untold_.find(index); it != untold_.end() && it->second == addr.chunk)
    addr.written = true;
  // The snapshot may be removed during the copy. A write to the source would then be lost.
  if (addr.chunk == copied_) addr.frozen = true;
  addr.file = ino_;
  chunks_[index] = addr;
}

void ChunkMap::note(const ChunkList& list, uint32_t first, uint32_t count) {
  chunks_.erase(chunks_.lower_bound(first), chunks_.lower_bound(first + count));
  for (const auto& [index, addr] : list.chunks)
    if (index >= first && index < first + count) put(index, addr);
  known_.add(first, uint64_t{first} + count);
}

void ChunkMap::learn(const ServerEntry& entry) {
  forget();
  const auto& list = entry.chunks.chunks;
  for (const auto& [index, addr] : list) put(index, addr);
  // The reply lists the chunks of the first indexes. If their number equals the inode's chunk
  // count, the map is complete. A sparse file may have more at much higher indexes.
  known_.add(0, list.size() == entry.attr.chunkCount ? kMaxChunks : kFirstChunks);
}

Task<Result<std::optional<ChunkAddr>>> ChunkMap::find(uint32_t index) {
  AsyncMutex::Guard lock;
  for (bool locked = false;; locked = true) {
    if (auto it = chunks_.find(index); it != chunks_.end()) co_return it->second;
    if (known_.contains(index)) co_return std::nullopt;
    if (!locked) {
      lock = co_await asking_.lock();  // another task may be fetching it already
      continue;
    }
    CO_TRY(co_await ask(index));
  }
}

Task<Result<void>> ChunkMap::ask(uint32_t index) {
  uint32_t first = index - index % kMaxChunksPerCall;
  uint64_t changes = changes_;
  auto list = co_await mds_.chunks(ino_, first, kMaxChunksPerCall);
  CO_TRY(list);
  if (changes == changes_) note(*list, first, kMaxChunksPerCall);
  co_return Result<void>{};
}

Task<Result<std::optional<uint32_t>>> ChunkMap::firstFrom(uint32_t index, uint32_t end) {
  while (index < end) {
    uint64_t knownTo = known_.endOf(index);
    auto it = chunks_.lower_bound(index);
    if (it != chunks_.end() && it->first < std::min<uint64_t>(knownTo, end)) co_return it->first;
    if (knownTo >= end) break;
    index = static_cast<uint32_t>(knownTo);
    auto lock = co_await asking_.lock();
    if (!known_.contains(index)) CO_TRY(co_await ask(index));
  }
  co_return std::nullopt;
}

Task<Result<ChunkAddr>> ChunkMap::make(uint32_t index, SessionId holder) {
  if (auto it = chunks_.find(index); it != chunks_.end()) co_return it->second;
  auto lock = co_await asking_.lock();
  if (auto it = chunks_.find(index); it != chunks_.end()) co_return it->second;
  ahead_ = index == lastMade_ + 1 ? std::min(ahead_ * 2, kMaxAhead) : 1;
  auto count = static_cast<uint32_t>(std::min<uint64_t>(ahead_, kMaxChunks - index));
  auto list = co_await mds_.allocChunks(ino_, index, count, holder);
  CO_TRY(list);
  ++changes_;
  note(*list, index, count);
  lastMade_ = index + count - 1;
  if (auto it = chunks_.find(index); it != chunks_.end()) co_return it->second;
  co_return fail(Errc::kBadMessage, "the MDS did not allocate the chunk");
}

Task<Result<ChunkAddr>> ChunkMap::makeNear(uint32_t index, std::vector<ChunkId> near, bool replace,
                                           SessionId holder) {
  auto lock = co_await asking_.lock();
  if (auto it = chunks_.find(index); it != chunks_.end() && !replace) co_return it->second;
  const auto count = static_cast<uint32_t>(near.size());
  auto list = co_await mds_.allocChunks(ino_, index, count, holder, std::move(near));
  CO_TRY(list);
  ++changes_;
  note(*list, index, count);
  if (auto it = chunks_.find(index); it != chunks_.end()) co_return it->second;
  co_return fail(Errc::kBadMessage, "the MDS did not allocate the chunk");
}

Task<Result<void>> ChunkMap::makeRange(uint32_t first, uint32_t count, SessionId holder) {
  auto lock = co_await asking_.lock();
  while (count != 0) {
    uint32_t n = std::min(count, kMaxChunksPerCall);
    auto list = co_await mds_.allocChunks(ino_, first, n, holder);
    CO_TRY(list);
    ++changes_;
    note(*list, first, n);
    first += n;
    count -= n;
  }
  co_return Result<void>{};
}

Task<Result<std::optional<ChunkAddr>>> ChunkMap::makeSpare(uint32_t index, SessionId holder) {
  auto lock = co_await asking_.lock();
  auto list = co_await mds_.allocChunks(ino_, index, 1, holder, {}, true);
  CO_TRY(list);
  ++changes_;
  copied_ =
      list->spares.empty() || list->chunks.empty() ? ChunkId{} : list->chunks.front().second.chunk;
  note(*list, index, 1);
  if (list->spares.empty()) co_return std::nullopt;
  list->spares.front().file = ino_;
  co_return list->spares.front();
}

void ChunkMap::replaced(uint32_t index, ChunkAddr frozen, ChunkAddr spare) {
  ++changes_;
  replaced_[index] = {frozen.chunk, spare};
  chunks_[index] = spare;
}

ChunkMap::Replacements ChunkMap::replacedToTell() const {
  const auto count = static_cast<ptrdiff_t>(std::min<size_t>(replaced_.size(), kMaxChunksPerCall));
  return {replaced_.begin(), std::next(replaced_.begin(), count)};
}

Task<void> ChunkMap::awaitReplies() {
  auto lock = co_await asking_.lock();
}

void ChunkMap::told(const Replacements& replacements) {
  for (const auto& [index, r] : replacements)
    if (auto it = replaced_.find(index); it != replaced_.end() && it->second.spare == r.spare)
      replaced_.erase(it);
}

void ChunkMap::wrote(uint32_t index, ChunkAddr addr) {
  if (addr.written) return;
  if (auto it = chunks_.find(index); it != chunks_.end() && it->second == addr) {
    if (it->second.written) return;
    it->second.written = true;
  }
  untold_[index] = addr.chunk;
  // The MDS ignores the mark if it arrives in an earlier commit than the replacement.
  if (auto it = replaced_.find(index);
      it != replaced_.end() && it->second.spare.chunk == addr.chunk)
    it->second.spare.written = true;
}

ChunkMap::Written ChunkMap::toTell() const {
  const auto count = static_cast<ptrdiff_t>(std::min<size_t>(untold_.size(), kMaxChunksPerCall));
  return {untold_.begin(), std::next(untold_.begin(), count)};
}

void ChunkMap::told(const Written& written) {
  for (const auto& [index, chunk] : written)
    if (auto it = untold_.find(index); it != untold_.end() && it->second == chunk)
      untold_.erase(it);
}

void ChunkMap::truncated(uint32_t index) {
  ++changes_;
  chunks_.erase(chunks_.lower_bound(index), chunks_.end());
  replaced_.erase(replaced_.lower_bound(index), replaced_.end());
  known_.remove(index, kMaxChunks);
  lastMade_ = index == 0 ? 0 : index - 1;
  ahead_ = 1;
}

void ChunkMap::removed(uint32_t first, uint32_t count) {
  ++changes_;
  replaced_.erase(replaced_.lower_bound(first), replaced_.lower_bound(first + count));
  chunks_.erase(chunks_.lower_bound(first), chunks_.lower_bound(first + count));
  known_.add(first, uint64_t{first} + count);
}

void ChunkMap::doubt(uint32_t index, ChunkAddr addr) {
  auto it = chunks_.find(index);
  if (it == chunks_.end() || it->second != addr) return;
  ++changes_;
  chunks_.erase(it);
  known_.remove(index, uint64_t{index} + 1);
}

void ChunkMap::forget() {
  ++changes_;
  chunks_.clear();
  known_.clear();
}

}  // namespace cairn::client
