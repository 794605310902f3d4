#include "osd/store/chunk_store.h"

#include <algorithm>

#include "osd/store/log_move.h"

namespace cairn::osd {

namespace {
// Deferred data is flushed at this size. A larger value merges more writes, but costs memory and
// recovery time.
constexpr uint64_t kDeferredBytes = 8 * kMiB;
// A start after a crash repeats the deferred writes of the whole log. So a flush that has taken
// this long trims the log.
constexpr Duration kSlowFlush = 2s;
// Limit on concurrent data writes that bypass the log.
constexpr uint64_t kDataWrites = 64;
// Pool threads that compress at once. One of the four stays free for reads and for LevelDB.
constexpr uint64_t kCompressors = 3;
// Limits the reserve to this fraction of a small store.
constexpr uint64_t kReserveShare = 8;
// Headroom for data that clients buffer before they learn that the store is nearly full.
constexpr uint64_t kLittleShare = 50, kLittleBlocks = kGiB / kBlockSize;
// list() steps over this many groups of a chunk before it seeks to the next chunk.
constexpr int kSkippedGroups = 8;
}  // namespace

ChunkStore::ChunkStore(Env& env, StoreOptions options, StoreFiles files)
    : env_(env),
      options_(std::move(options)),
      files_(std::move(files)),
      metadata_(std::move(files_.kv)),
      history_(metadata_),
      maps_(metadata_, history_, files_.superblock.dataBlocks, options_.cacheBytes),
      guard_(env.reactor, allocator_),
      deferred_(env, *files_.file, files_.superblock, guard_),
      dataSync_(env.reactor, *files_.file),
      dataWrites_(env.reactor, kDataWrites),
      compressors_(env.reactor, kCompressors),
      flagging_(env.reactor),
      applied_(files_.applied),
      reserveBlocks_(std::min(options_.reserveBytes / kBlockSize,
                              files_.superblock.dataBlocks / kReserveShare)),
      pointWanted_(env.reactor),
      closing_(env.reactor),
      background_(env.reactor) {}

Task<Result<std::unique_ptr<Store>>> Store::open(Env& env, StoreOptions options) {
  auto files = co_await openStoreFiles(env, options, true);
  CO_TRY(files);
  auto store = std::make_unique<ChunkStore>(env, std::move(options), std::move(*files));
  CO_TRY(co_await store->recover());
  co_return std::unique_ptr<Store>(std::move(store));
}

Task<void> ChunkStore::close() {
  closing_.set();
  pointWanted_.set();
  co_await background_.join();
  if (!stopped_) {
    if (auto done = co_await checkpoint(); !done) (void)stop(done.error(), "checkpoint");
  }
  if (!stopped_) co_await saveCache();
  co_await closeFiles();
}

Task<void> ChunkStore::closeFiles() {
  if (files_.inBucket) co_await files_.inBucket->uploader().close();
  if (files_.cache) co_await files_.cache->close();
  co_await log_->close();
}

Result<void> ChunkStore::reachable(TimePoint since) const {
  return files_.inBucket ? files_.inBucket->bucket().health(since) : Result<void>();
}

void ChunkStore::accepted() {
  if (!files_.inBucket || std::exchange(accepted_, true)) return;
  if (options_.bucket.pointInterval)
    background_.spawn(savePointsRegularly());
  else
    files_.inBucket->uploader().allowRemovals();
}

Task<Result<void>> ChunkStore::recordOsdId(OsdId id) {
  CO_TRY(alive());
  Encoder e;
  e.put(id.value);
  if (auto put = co_await metadata_.putDurably(std::string(keys::kOsdId), e.out()); !put)
    co_return stop(put.error(), "metadata");
  files_.osdId = id;
  co_return {};
}

Result<void> ChunkStore::putNote(std::string_view name, std::string value) {
  TRY(alive());
  metadata_.put(keys::note(name), std::move(value));
  return {};
}

Task<Result<void>> ChunkStore::keepNote(std::string name, std::string value) {
  CO_TRY(alive());
  // Update the buffer too, or its next flush could restore an older value.
  metadata_.put(keys::note(name), value);
  if (auto put = co_await metadata_.putDurably(keys::note(name), std::move(value)); !put)
    co_return stop(put.error(), "metadata");
  co_return {};
}

Result<std::string> ChunkStore::note(std::string_view name) {
  auto value = metadata_.get(keys::note(name));
  TRY(value);
  return value->value_or(std::string());
}

// ---- Queries ----

Result<std::optional<Changed>> ChunkStore::lastChange(ChunkId chunk) {
  auto opened = maps_.openHeader(chunk);
  TRY(opened);
  return (*opened)->lastChange();
}

Result<std::optional<ChunkInfo>> ChunkStore::stat(ChunkId chunk) {
  auto opened = maps_.openHeader(chunk);
  TRY(opened);
  const ChunkMap& map = **opened;
  if (!map.exists()) return std::optional<ChunkInfo>();
  return ChunkInfo{map.header().group, map.header().version, map.header().blocks};
}

Result<std::vector<PlacedRun>> ChunkStore::places(ChunkId chunk, uint32_t first, uint32_t count) {
  auto opened = maps_.open(chunk, first, count);
  TRY(opened);
  std::vector<PlacedRun> out;
  auto add = [&](PlacedRun run) {
    PlacedRun* last = out.empty() ? nullptr : &out.back();
    if (last != nullptr && last->first + last->count == run.first &&
        last->place + last->count == run.place && last->shared == run.shared)
      last->count += run.count;
    else
      out.push_back(run);
  };
  (*opened)->forRuns(first, count, [&](const ExtentGroup::Run& run, uint32_t block, const auto&) {
    if (run.written && !run.shared) add({block, run.count, run.phys, false, inBlob(run.phys)});
    for (uint32_t i = 0; run.shared && i < run.count; ++i)
      add({block + i, 1, run.phys + i, isShared(run, i), inBlob(run.phys)});
  });
  return out;
}

Result<uint32_t> ChunkStore::ownBlocks(ChunkId chunk) {
  auto opened = maps_.open(chunk, 0, kChunkBlocks);
  TRY(opened);
  uint32_t own = (*opened)->header().blocks;
  (*opened)->forRuns(0, kChunkBlocks, [&](const ExtentGroup::Run& run, uint32_t, const auto&) {
    for (uint32_t i = 0; run.shared && i < run.count; ++i)
      if (isShared(run, i)) --own;
  });
  return own;
}

Result<std::vector<std::pair<uint32_t, uint32_t>>> ChunkStore::extents(ChunkId chunk,
                                                                       uint32_t offset,
                                                                       size_t limit) {
  std::vector<std::pair<uint32_t, uint32_t>> out;
  if (offset >= kChunkSize) return out;
  auto first = static_cast<uint32_t>(offset / kBlockSize);
  auto opened = maps_.open(chunk, first, kChunkBlocks - first);
  TRY(opened);
  bool full = false;
  (*opened)->forRuns(first, kChunkBlocks - first,
                     [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup&) {
                       if (!run.written || full) return;
                       auto from = std::max(offset, block * static_cast<uint32_t>(kBlockSize));
                       auto to = (block + run.count) * static_cast<uint32_t>(kBlockSize);
                       if (!out.empty() && out.back().first + out.back().second == from)
                         out.back().second += to - from;
                       else if (out.size() == limit)
                         full = true;
                       else
                         out.emplace_back(from, to - from);
                     });
  return out;
}

Result<std::optional<uint32_t>> ChunkStore::checksum(ChunkId chunk, uint32_t block) {
  auto opened = maps_.open(chunk, block, 1);
  TRY(opened);
  std::optional<uint32_t> crc;
  (*opened)->forRuns(block, 1,
                     [&](const ExtentGroup::Run& run, uint32_t, const ExtentGroup& group) {
                       if (run.written) crc = group.crc(run.first);
                     });
  return crc;
}

Result<bool> ChunkStore::isHole(ChunkId chunk, uint32_t offset, uint32_t length) {
  const auto first = static_cast<uint32_t>(offset / kBlockSize);
  const auto count = static_cast<uint32_t>(length / kBlockSize);
  auto opened = maps_.open(chunk, first, count);
  TRY(opened);
  return occupancy(**opened, first, count).written == 0;
}

Result<std::vector<std::pair<uint32_t, uint32_t>>> ChunkStore::withoutPlace(ChunkId chunk,
                                                                            uint32_t offset,
                                                                            uint32_t length) {
  const auto first = static_cast<uint32_t>(offset / kBlockSize);
  const auto count = static_cast<uint32_t>(length / kBlockSize);
  auto opened = maps_.open(chunk, first, count);
  TRY(opened);
  std::vector<std::pair<uint32_t, uint32_t>> out;
  uint32_t next = first;
  auto gapTo = [&](uint32_t block) {
    if (next < block)
      out.emplace_back(static_cast<uint32_t>(next * kBlockSize),
                       static_cast<uint32_t>((block - next) * kBlockSize));
  };
  (*opened)->forRuns(first, count,
                     [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup&) {
                       gapTo(block);
                       next = block + run.count;
                     });
  gapTo(first + count);
  return out;
}

Result<std::vector<ListedChunk>> ChunkStore::list(ChunkId after, size_t limit) {
  std::vector<ListedChunk> out;
  uint64_t next = after.value;
  bool end = next == UINT64_MAX;
  while (!end && out.size() < limit) {
    end = true;
    std::optional<Error> bad;
    int skipped = 0;
    TRY(metadata_.scan(keys::header(ChunkId(next + 1)), [&](auto key, auto value) {
      auto k = keys::parse(key);
      if (!k) return false;
      if (k->group) {
        end = ++skipped < kSkippedGroups;
        return end;
      }
      skipped = 0;
      auto header = ChunkHeader::decode(key, value);
      if (!header) {
        bad = Error(Errc::kCorrupt, "the header of chunk " + std::to_string(k->chunk.value) +
                                        " in the store's metadata is damaged");
        return false;
      }
      out.push_back({k->chunk, {header->group, header->version, header->blocks}});
      next = k->chunk.value;
      return out.size() < limit && next != UINT64_MAX;
    }));
    if (bad) return fail(std::move(*bad));
    if (next == UINT64_MAX) break;
  }
  return out;
}

Result<std::vector<Changed>> ChunkStore::changes(GroupId group, Changed after, size_t limit) {
  std::vector<Changed> out;
  if (limit == 0) return out;
  TRY(history_.scan(group, after, [&](const Changed& change) {
    out.push_back(change);
    return out.size() < limit;
  }));
  return out;
}

Space ChunkStore::space() const {
  uint64_t total = files_.superblock.dataBlocks;
  uint64_t free = allocator_.freeBlocks() + guard_.retiredBlocks();
  const uint64_t little = std::max(total / kLittleShare, std::min(kLittleBlocks, total / 4));
  return {.totalBytes = total * kBlockSize,
          .reservedBytes = reserveBlocks_ * kBlockSize,
          .usedBytes = (total - free) * kBlockSize,
          .chunks = maps_.chunks(),
          .nearlyFull = free < reserveBlocks_ + little};
}

// ---- Background ----

bool ChunkStore::flushLags() const {
  if (files_.inBucket) return false;  // there, the log bridges short failures of the bucket
  return deferred_.bytes() > 2 * kDeferredBytes ||
         log_->usedBytes() > log_->capacityBytes() / 4 * 3;
}

void ChunkStore::startFlush() {
  if (flushing_ || deferred_.bytes() < kDeferredBytes) return;
  flushing_ = true;
  background_.spawn(flush());
}

Task<void> ChunkStore::flush() {
  while (!stopped_ && deferred_.bytes() >= kDeferredBytes) {
    const Lsn upTo = applied_;
    const TimePoint start = env_.reactor.now();
    if (auto done = co_await deferred_.flush(); !done) (void)stop(done.error(), "data");
    if (!flushLags()) deferred_.endPace();
    if (stopped_ || env_.reactor.now() - start < kSlowFlush) continue;
    if (auto done = co_await trimLog(upTo); !done) (void)stop(done.error(), "checkpoint");
  }
  flushing_ = false;
}

// Without this, the last small writes of an idle store would never reach its bucket.
Task<void> ChunkStore::flushRegularly() {
  while (!co_await closing_.waitFor(options_.bucket.delay / 2) && !stopped_)
    if (auto done = co_await deferred_.flush(); !done) (void)stop(done.error(), "data");
}

void ChunkStore::startCheckpoint() {
  if (checkpointing_ || log_->usedBytes() <= log_->capacityBytes() / 2) return;
  checkpointing_ = true;
  background_.spawn(runCheckpoints());
}

Task<void> ChunkStore::runCheckpoints() {
  while (!stopped_ && log_->usedBytes() > log_->capacityBytes() / 2)
    if (auto done = co_await checkpoint(); !done) (void)stop(done.error(), "checkpoint");
  checkpointing_ = false;
}

// Trims the log up to the record last applied at the start. Appends continue meanwhile.
Task<Result<void>> ChunkStore::checkpoint() {
  Lsn upTo = applied_;
  CO_TRY(co_await deferred_.flush());
  co_return co_await trimLog(upTo);
}

Task<Result<void>> ChunkStore::trimLog(Lsn upTo) {
  CO_TRY(co_await dataSync_.sync());
  CO_TRY(maps_.flush(applied_));
  CO_TRY(co_await metadata_.sync());
  log_->trim(upTo);
  if (!flushLags()) deferred_.endPace();
  if (files_.superblock.logMoved) co_await markProgress(env_, files_, upTo);
  co_return {};
}

}  // namespace cairn::osd
