#include "test/unit/osd/service/fake_store.h"

#include <algorithm>
#include <cstring>

#include "common/base/assert.h"
#include "common/crc/crc32c.h"

namespace cairn::osd::test {

uint64_t FakeDisk::blocks() const {
  uint64_t n = 0;
  for (const auto& [id, c] : chunks) n += c.blocks.size() + c.reserved.size();
  return n;
}

std::vector<uint8_t> FakeDisk::content(ChunkId chunk, uint32_t offset, uint32_t length) const {
  std::vector<uint8_t> out(length);
  auto it = chunks.find(chunk);
  if (it == chunks.end()) return out;
  for (uint32_t at = 0; at < length;) {
    const size_t within = (offset + at) % kBlockSize;
    const size_t count = std::min<size_t>(kBlockSize - within, length - at);
    auto b = it->second.blocks.find(static_cast<uint32_t>((offset + at) / kBlockSize));
    if (b != it->second.blocks.end())
      std::memcpy(out.data() + at, b->second.bytes.data() + within, count);
    at += count;
  }
  return out;
}

// Counts concurrent operations that the store's contract forbids.
struct FakeStore::Busy {
  Busy(FakeStore& s, ChunkId c, uint64_t f, uint64_t t, bool x)
      : store(s), chunk(c), from(f), to(t), exclusive(x) {
    for (Busy* o : store.busy_)
      if (o->chunk == chunk && o->from < to && from < o->to && (exclusive || o->exclusive))
        ++store.disk_->violations;
    store.busy_.push_back(this);
  }
  ~Busy() { store.busy_.remove(this); }
  Busy(const Busy&) = delete;
  Busy& operator=(const Busy&) = delete;
  FakeStore& store;
  ChunkId chunk;
  uint64_t from, to;
  bool exclusive;
};

Task<void> FakeStore::pause() {
  co_await never_.waitFor(disk_->delay);
}

Result<void> FakeStore::checkGroup(ChunkId chunk, GroupId group) const {
  auto c = disk_->chunks.find(chunk);
  auto r = disk_->removals.find(chunk);
  if ((c == disk_->chunks.end() || c->second.group == group) &&
      (r == disk_->removals.end() || r->second.group == group))
    return {};
  return fail(Errc::kInvalid, "a chunk of another group");
}

void FakeStore::note(GroupId group, const Stamp& stamp) {
  GroupState& state = disk_->groups[group];
  state.last = std::max(state.last, stamp.version);
  state.committed = std::max(state.committed, stamp.committed);
  std::erase_if(state.fills, [&](const Fill& f) { return f.version <= state.committed; });
}

FakeDisk::Chunk& FakeStore::change(ChunkId chunk, const Stamp& stamp) {
  auto [it, made] = disk_->chunks.try_emplace(chunk);
  FakeDisk::Chunk& c = it->second;
  if (made) {
    c.group = stamp.group;
    if (auto r = disk_->removals.find(chunk); r != disk_->removals.end()) {
      c.version = r->second.version;
      disk_->removals.erase(r);
    }
  }
  c.version = std::max(c.version, stamp.version);
  note(c.group, stamp);
  return c;
}

// Ignores the disk's delay, which is meant for data and must not hold up maps.
Task<Result<void>> FakeStore::keepNote(std::string name, std::string value) {
  if (disk_->noteDelay != Duration::zero()) co_await never_.waitFor(disk_->noteDelay);
  ++disk_->notesKept;
  disk_->keptNotes[name] = value;
  co_return putNote(name, std::move(value));
}

Task<Result<void>> FakeStore::recordOsdId(OsdId id) {
  co_await pause();
  disk_->id = id;
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::write(ChunkId chunk, uint32_t offset, Buffer data,
                                    std::vector<uint32_t> crcs, Stamp stamp, Charge charge,
                                    Packing) {
  CAIRN_ASSERT(offset % kBlockSize == 0 && data.size() % kBlockSize == 0 && !data.empty() &&
                   crcs.size() == data.size() / kBlockSize,
               "writes are whole blocks with one checksum each");
  CAIRN_ASSERT(reinterpret_cast<uintptr_t>(data.data()) % kBlockSize == 0,
               "data is aligned for O_DIRECT");
  Busy busy(*this, chunk, offset, offset + data.size(), true);
  co_await pause();
  if (disk_->failMutations) co_return fail(*disk_->failMutations);
  CO_TRY(checkGroup(chunk, stamp.group));
  const uint32_t first = static_cast<uint32_t>(offset / kBlockSize);
  auto known = disk_->chunks.find(chunk);
  uint64_t fresh = 0;
  const auto hasOwnPlace = [&](uint32_t block) {
    if (known == disk_->chunks.end()) return false;
    const auto& c = known->second;
    const auto written = c.blocks.find(block);
    return written == c.blocks.end() ? c.reserved.contains(block)
                                     : written->second.place.use_count() <= 1;
  };
  for (uint32_t i = 0; i < crcs.size(); ++i)
    if (!hasOwnPlace(first + i)) ++fresh;
  if (charge == Charge::kGrowth) fresh = crcs.size();
  const uint64_t after = disk_->blocks() + fresh;
  const uint64_t reserve = charge == Charge::kReplacement ? disk_->reserveBlocks : 0;
  if (after - std::min(after, reserve) > disk_->capacityBlocks)
    co_return fail(Errc::kNoSpace, "full");
  auto& c = change(chunk, stamp);
  for (uint32_t i = 0; i < crcs.size(); ++i) {
    auto& b = c.blocks[first + i];
    std::memcpy(b.bytes.data(), data.data() + i * kBlockSize, kBlockSize);
    b.crc = crcs[i];
    b.place = std::make_shared<uint64_t>(disk_->nextPlace++);
    c.reserved.erase(first + i);
  }
  ++disk_->mutations;
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::fill(ChunkId chunk, uint32_t offset, Buffer data,
                                   std::vector<uint32_t> crcs, Stamp stamp, Packing) {
  const auto length = static_cast<uint32_t>(data.size());
  auto hole = isHole(chunk, offset, length);
  if (!*hole) co_return fail(Errc::kExists, "no hole");
  CO_TRY(co_await write(chunk, offset, std::move(data), std::move(crcs), stamp, Charge::kByBlock));
  if (GroupState& state = disk_->groups[stamp.group]; stamp.version > state.committed) {
    state.fills.push_back({stamp.version, chunk, static_cast<uint32_t>(offset / kBlockSize),
                           static_cast<uint32_t>(length / kBlockSize)});
    std::ranges::sort(state.fills);
  }
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::unfill(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) {
  const Fill fill{stamp.version, chunk, static_cast<uint32_t>(offset / kBlockSize),
                  static_cast<uint32_t>(length / kBlockSize)};
  if (std::ranges::count(disk_->groups[stamp.group].fills, fill) == 0) co_return Result<void>{};
  CO_TRY(co_await zero(chunk, offset, length, stamp));
  std::erase(disk_->groups[stamp.group].fills, fill);
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::noteCommitted(GroupId group, ChunkVersion committed) {
  co_await pause();
  if (disk_->failMutations) co_return fail(*disk_->failMutations);
  note(group, {group, committed, committed});
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::zero(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) {
  Busy busy(*this, chunk, offset, uint64_t{offset} + length, true);
  co_await pause();
  if (disk_->failMutations && disk_->failMutations->code != Errc::kNoSpace)
    co_return fail(*disk_->failMutations);
  CO_TRY(checkGroup(chunk, stamp.group));
  if (!disk_->chunks.contains(chunk)) co_return Result<void>{};
  auto& c = change(chunk, stamp);
  for (uint64_t b = offset / kBlockSize; b < (uint64_t{offset} + length) / kBlockSize; ++b) {
    c.blocks.erase(static_cast<uint32_t>(b));
    c.reserved.erase(static_cast<uint32_t>(b));
  }
  ++disk_->mutations;
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::allocate(ChunkId chunk, uint32_t offset, uint32_t length,
                                       Stamp stamp) {
  Busy busy(*this, chunk, offset, uint64_t{offset} + length, true);
  co_await pause();
  if (disk_->failMutations) co_return fail(*disk_->failMutations);
  CO_TRY(checkGroup(chunk, stamp.group));
  auto gaps = withoutPlace(chunk, offset, length);
  CO_TRY(gaps);
  uint64_t fresh = 0;
  for (auto [at, bytes] : *gaps) fresh += bytes / kBlockSize;
  if (disk_->blocks() + fresh > disk_->capacityBlocks) co_return fail(Errc::kNoSpace, "full");
  auto& c = change(chunk, stamp);
  for (uint64_t b = offset / kBlockSize; b < (uint64_t{offset} + length) / kBlockSize; ++b)
    if (!c.blocks.contains(static_cast<uint32_t>(b))) c.reserved.insert(static_cast<uint32_t>(b));
  ++disk_->mutations;
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::remove(std::vector<ChunkId> chunks, Stamp stamp) {
  std::list<Busy> busy;
  for (ChunkId id : chunks) busy.emplace_back(*this, id, 0, kChunkSize, true);
  co_await pause();
  for (ChunkId id : chunks) CO_TRY(checkGroup(id, stamp.group));
  for (ChunkId id : chunks) {
    ChunkVersion version = stamp.version;
    if (auto c = disk_->chunks.find(id); c != disk_->chunks.end())
      version = std::max(version, c->second.version);
    if (auto r = disk_->removals.find(id); r != disk_->removals.end())
      version = std::max(version, r->second.version);
    note(stamp.group, stamp);
    disk_->chunks.erase(id);
    disk_->removals.erase(id);
    if (version > disk_->groups[stamp.group].trimmed)
      disk_->removals.emplace(id, FakeDisk::Removal{stamp.group, version});
    ++stamp.version.value;
  }
  ++disk_->mutations;
  co_return Result<void>{};
}

Task<Result<void>> FakeStore::clone(ChunkId source, uint32_t sourceOffset, ChunkId target,
                                    uint32_t targetOffset, uint32_t length, Stamp stamp) {
  Busy reading(*this, source, sourceOffset, uint64_t{sourceOffset} + length, false);
  Busy changing(*this, target, targetOffset, uint64_t{targetOffset} + length, true);
  co_await pause();
  if (disk_->failMutations && disk_->failMutations->code != Errc::kNoSpace)
    co_return fail(*disk_->failMutations);
  CO_TRY(checkGroup(target, stamp.group));
  if (!disk_->chunks.contains(source)) co_return fail(Errc::kNotFound, "no such chunk");
  auto& to = change(target, stamp);
  const auto& from = disk_->chunks[source];
  for (uint32_t i = 0; i < length / kBlockSize; ++i) {
    const auto at = static_cast<uint32_t>(targetOffset / kBlockSize + i);
    to.blocks.erase(at);
    to.reserved.erase(at);
    auto b = from.blocks.find(static_cast<uint32_t>(sourceOffset / kBlockSize + i));
    if (b != from.blocks.end()) to.blocks[at] = b->second;
  }
  ++disk_->mutations;
  ++disk_->clones;
  co_return Result<void>{};
}

Task<Result<ReadData>> FakeStore::read(ChunkId chunk, uint32_t offset, uint32_t length, Via) {
  CAIRN_ASSERT(offset % kBlockSize == 0 && length % kBlockSize == 0 && length != 0,
               "reads are whole blocks");
  Busy busy(*this, chunk, offset, uint64_t{offset} + length, false);
  co_await pause();
  if (disk_->failReads) co_return fail(*disk_->failReads);
  ++disk_->reads;
  disk_->blocksRead += length / kBlockSize;
  ReadData out;
  auto it = disk_->chunks.find(chunk);
  if (it != disk_->chunks.end()) out.version = it->second.version;
  const uint32_t first = static_cast<uint32_t>(offset / kBlockSize);
  const uint32_t count = static_cast<uint32_t>(length / kBlockSize);
  out.hole = true;
  if (it != disk_->chunks.end()) {
    auto b = it->second.blocks.lower_bound(first);
    out.hole = b == it->second.blocks.end() || b->first >= first + count;
  }
  if (out.hole) co_return out;
  ++disk_->dataReads;
  out.data = env_.buffers.zeroed(length);
  out.crcs.assign(count, crc32cZeroBlock());
  for (uint32_t i = 0; i < count; ++i) {
    auto b = it->second.blocks.find(first + i);
    if (b == it->second.blocks.end()) continue;
    if (crc32c(b->second.bytes) != b->second.crc) co_return fail(Errc::kCorrupt, "a bad block");
    std::memcpy(out.data.data() + i * kBlockSize, b->second.bytes.data(), kBlockSize);
    out.crcs[i] = b->second.crc;
  }
  co_return out;
}

Result<std::vector<std::pair<uint32_t, uint32_t>>> FakeStore::extents(ChunkId chunk,
                                                                      uint32_t offset,
                                                                      size_t limit) {
  if (disk_->failExtents) return fail(*disk_->failExtents);
  std::vector<std::pair<uint32_t, uint32_t>> out;
  auto it = disk_->chunks.find(chunk);
  if (it == disk_->chunks.end()) return out;
  for (const auto& [number, block] : it->second.blocks) {
    const uint32_t at = static_cast<uint32_t>(number * kBlockSize);
    if (at + kBlockSize <= offset) continue;
    if (!out.empty() && out.back().first + out.back().second == at) {
      out.back().second += kBlockSize;
    } else {
      if (out.size() == limit) break;
      out.emplace_back(at, kBlockSize);
    }
  }
  if (!out.empty() && out.front().first < offset) {
    out.front().second -= offset - out.front().first;
    out.front().first = offset;
  }
  return out;
}

Result<std::optional<uint32_t>> FakeStore::checksum(ChunkId chunk, uint32_t block) {
  auto it = disk_->chunks.find(chunk);
  if (it == disk_->chunks.end() || !it->second.blocks.contains(block)) return std::nullopt;
  return it->second.blocks.at(block).crc;
}

Result<bool> FakeStore::isHole(ChunkId chunk, uint32_t offset, uint32_t length) {
  auto it = disk_->chunks.find(chunk);
  if (it == disk_->chunks.end()) return true;
  auto b = it->second.blocks.lower_bound(static_cast<uint32_t>(offset / kBlockSize));
  return b == it->second.blocks.end() || b->first >= (uint64_t{offset} + length) / kBlockSize;
}

Result<std::vector<std::pair<uint32_t, uint32_t>>> FakeStore::withoutPlace(ChunkId chunk,
                                                                           uint32_t offset,
                                                                           uint32_t length) {
  std::vector<std::pair<uint32_t, uint32_t>> out;
  auto it = disk_->chunks.find(chunk);
  for (uint32_t at = offset; at < uint64_t{offset} + length; at += kBlockSize) {
    const auto block = static_cast<uint32_t>(at / kBlockSize);
    if (it != disk_->chunks.end() &&
        (it->second.blocks.contains(block) || it->second.reserved.contains(block)))
      continue;
    if (!out.empty() && out.back().first + out.back().second == at)
      out.back().second += kBlockSize;
    else
      out.emplace_back(at, kBlockSize);
  }
  return out;
}

namespace {
ChunkInfo infoOf(const FakeDisk::Chunk& c) {
  return {c.group, c.version, static_cast<uint32_t>(c.blocks.size() + c.reserved.size())};
}
}  // namespace

Result<std::optional<ChunkInfo>> FakeStore::stat(ChunkId chunk) {
  auto it = disk_->chunks.find(chunk);
  if (it == disk_->chunks.end()) return std::optional<ChunkInfo>{};
  return std::optional<ChunkInfo>(infoOf(it->second));
}

// Reports each block as its own run. A block is shared if a clone has the same place.
Result<std::vector<PlacedRun>> FakeStore::places(ChunkId chunk, uint32_t first, uint32_t count) {
  std::vector<PlacedRun> runs;
  auto found = disk_->chunks.find(chunk);
  if (found == disk_->chunks.end()) return runs;
  for (auto& [at, block] : found->second.blocks) {
    if (at < first || at - first >= count) continue;
    // Blocks that a test put on the disk directly have no place yet.
    if (!block.place) block.place = std::make_shared<uint64_t>(disk_->nextPlace++);
    runs.push_back({at, 1, *block.place, block.place.use_count() > 1});
  }
  return runs;
}

Result<uint32_t> FakeStore::ownBlocks(ChunkId chunk) {
  auto info = stat(chunk);
  TRY(info);
  return *info ? (*info)->blocks : 0;
}

Result<std::vector<ListedChunk>> FakeStore::list(ChunkId after, size_t limit) {
  std::vector<ListedChunk> out;
  for (auto it = disk_->chunks.upper_bound(after); it != disk_->chunks.end() && out.size() < limit;
       ++it)
    out.push_back({it->first, infoOf(it->second)});
  return out;
}

Result<GroupState> FakeStore::groupState(GroupId group) {
  auto it = disk_->groups.find(group);
  return it == disk_->groups.end() ? GroupState{} : it->second;
}

Result<std::vector<Changed>> FakeStore::changes(GroupId group, Changed after, size_t limit) {
  std::vector<Changed> all;
  auto take = [&](const Changed& c) {
    if (std::pair(c.version, c.chunk) > std::pair(after.version, after.chunk)) all.push_back(c);
  };
  for (const auto& [id, c] : disk_->chunks)
    if (c.group == group) take({c.version, id, false});
  for (const auto& [id, r] : disk_->removals)
    if (r.group == group) take({r.version, id, true});
  std::ranges::sort(all);
  all.resize(std::min(all.size(), limit));
  return all;
}

Result<std::vector<GroupId>> FakeStore::groups() {
  std::vector<GroupId> ids;
  for (const auto& [id, state] : disk_->groups) ids.push_back(id);
  return ids;
}

Result<void> FakeStore::trimRemovals(GroupId group, ChunkVersion upTo) {
  auto it = disk_->groups.find(group);
  if (it == disk_->groups.end()) return {};
  GroupState& state = it->second;
  state.trimmed = std::max(state.trimmed, std::min(upTo, state.last));
  std::erase_if(disk_->removals, [&](const auto& r) {
    return r.second.group == group && r.second.version <= state.trimmed;
  });
  return {};
}

Task<Result<void>> FakeStore::dropGroup(GroupId group) {
  std::list<Busy> busy;
  for (const auto& [id, c] : disk_->chunks)
    if (c.group == group) busy.emplace_back(*this, id, 0, kChunkSize, true);
  co_await pause();
  if (disk_->failMutations) co_return fail(*disk_->failMutations);
  std::erase_if(disk_->chunks, [&](const auto& c) { return c.second.group == group; });
  std::erase_if(disk_->removals, [&](const auto& r) { return r.second.group == group; });
  disk_->groups.erase(group);
  ++disk_->mutations;
  co_return Result<void>{};
}

Space FakeStore::space() const {
  return {.totalBytes = 1 * kGiB,
          .usedBytes = disk_->blocks() * kBlockSize + disk_->otherBytes,
          .chunks = disk_->chunks.size(),
          .nearlyFull = disk_->nearlyFull};
}

}  // namespace cairn::osd::test
