// Recovery when a store is opened: replays the log into the maps, rebuilds the free space from
// them, and writes deferred data to its places.
#include <bit>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "osd/store/chunk_store.h"

namespace cairn::osd {

// ---- Replayer ----

void Replayer::drop(PhysRun run) {
  deferred_.erase(deferred_.lower_bound(run.start), deferred_.lower_bound(run.start + run.count));
}

Result<void> Replayer::replay(Lsn lsn, Bytes bytes) {
  if (lsn > applied_ + 1)
    return fail(Errc::kCorrupt,
                "the store's metadata ends at record " + std::to_string(applied_) +
                    ", but its log starts at " + std::to_string(lsn) +
                    ": the metadata is older than the data, rebuild this store from its replicas");
  Bytes data;
  auto record = Record::decode(bytes, superblock_.dataBlocks, data);
  if (!record)
    return fail(Errc::kCorrupt, "record " + std::to_string(lsn) +
                                    " of the store's log is malformed although its checksum "
                                    "matches: rebuild this store from its replicas");
  if (lsn == applied_ + 1) {
    ChunkMaps::Renamed renamed;  // references are counted after the replay
    TRY(maps_.apply(*record, renamed));
    applied_ = lsn;
  }
  // Older logged data for these places is obsolete, whichever chunk it belonged to. A place that
  // only lost a reference keeps its data: it may have other references, and any new write to it has
  // its own record.
  if (record->isDirect() || record->kind == RecordKind::kReserve)
    for (const Piece& piece : record->pieces) drop(onDisk({piece.phys, piece.count}));
  if (record->kind == RecordKind::kInline)
    for (const Piece& piece : record->pieces)
      for (uint32_t i = 0; i < piece.count; ++i) {
        deferred_.insert_or_assign(
            piece.phys + i,
            DeferredWrites::Entry{env_.buffers.copyOf(data.first(kBlockSize)), lsn});
        data = data.subspan(kBlockSize);
      }
  return {};
}

// ---- MapScanner ----

MapScanner::MapScanner(Metadata& metadata, const Superblock& superblock, Problem problem,
                       VisitHeader visitHeader)
    : metadata_(metadata),
      superblock_(superblock),
      problem_(std::move(problem)),
      visitHeader_(std::move(visitHeader)),
      from_(1, keys::kChunkPrefix),
      used_((superblock.dataBlocks + 63) / 64) {}

void MapScanner::report(const std::string& what) {
  if (!problem_(what) && !fatal_) fatal_ = what;
}

void MapScanner::finishChunk() {
  if (chunk_ && expected_ != counted_)
    report("chunk " + std::to_string(chunk_->value) + ": its header counts " +
           std::to_string(expected_) + " blocks, its map has " + std::to_string(counted_));
  chunk_.reset();
}

bool MapScanner::usePlaces(PhysRun run, bool shared) {
  bool allowed = true;
  const uint64_t usedBefore = usedBlocks_;
  for (PhysBlock b = run.start; b < run.start + run.count; ++b) {
    if (!isUsed(b))
      ++usedBlocks_;
    else if (!shared || !shared_.contains(b))
      allowed = false;
    used_[b / 64] |= uint64_t{1} << b % 64;
  }
  poolSpace_.change(pool_, usedBlocks_ - usedBefore, 0);
  if (shared) shared_.add(run);
  return allowed;
}

bool MapScanner::useBlob(const ExtentGroup::Run& run) {
  if (const Blob blob = Blob::of(run.phys); !isUsed(blob.start)) {
    if (!usePlaces({blob.start, blob.places}, false)) return false;
    blobs_.foundBlob(blob, pool_);
  }
  return blobs_.foundRun({run.phys, run.count}, run.shared, pool_);
}

bool MapScanner::entry(std::string_view key, std::string_view value, const Visit& visit) {
  auto k = keys::parse(key);
  if (!k) {
    report("the metadata has an entry of unknown kind");
    return !fatal_;
  }
  const std::string name = "chunk " + std::to_string(k->chunk.value);
  if (chunk_ != k->chunk) {
    finishChunk();
    chunk_ = k->chunk;
    expected_ = counted_ = 0;
    ++chunks_;
    if (k->group) report(name + " has a map but no header");
  }
  if (!k->group) {
    auto header = ChunkHeader::decode(key, value);
    if (!header) {
      report(name + ": its header is damaged");
      return !fatal_;
    }
    expected_ = header->blocks;
    pool_ = header->group.pool;
    if (visitHeader_) visitHeader_(k->chunk, *header);
    return !fatal_;
  }
  auto group = ExtentGroup::decode(key, value, superblock_.dataBlocks);
  if (!group) {
    report(name + ": its map at block " + std::to_string(*k->group * kGroupBlocks) +
           " is damaged or points outside the store");
    return !fatal_;
  }
  counted_ += group->blocks();
  for (const auto& run : group->runs()) {
    if (inBlob(run.phys) ? useBlob(run) : usePlaces({run.phys, run.count}, run.shared)) continue;
    const PhysRun stored = onDisk({run.phys, run.count});
    report(name + " uses blocks " + std::to_string(stored.start) + " to " +
           std::to_string(stored.start + stored.count - 1) +
           " of the store, and one of them is used already");
  }
  if (visit) visit(k->chunk, *k->group, *group);
  return !fatal_;
}

Result<bool> MapScanner::next(size_t groups, const Visit& visit) {
  size_t seen = 0;
  bool more = false;
  TRY(metadata_.scan(from_, [&](auto key, auto value) {
    if (key.empty() || key.front() != keys::kChunkPrefix) return false;
    if (seen == groups) {
      from_ = std::string(key);
      more = true;
      return false;
    }
    ++seen;
    return entry(key, value, visit);
  }));
  if (!more) finishChunk();
  if (fatal_) return fail(Errc::kCorrupt, *fatal_);
  return more;
}

SharedPlaces MapScanner::takeShared() {
  shared_.discountFirst();
  return std::move(shared_);
}

BlobTable MapScanner::takeBlobs() {
  blobs_.finishScan();
  return std::move(blobs_);
}

void MapScanner::addFree(Allocator& allocator) const {
  const uint64_t blocks = superblock_.dataBlocks;
  PhysBlock start = 0;  // of the free run that is open
  for (PhysBlock b = 0; b < blocks;) {
    uint64_t word = used_[b / 64] >> b % 64;
    uint64_t inWord = std::min<uint64_t>(64 - b % 64, blocks - b);
    uint64_t free = std::min<uint64_t>(static_cast<uint64_t>(std::countr_zero(word)), inWord);
    b += free;
    if (free == inWord) continue;  // the run goes on in the next word
    allocator.add({start, b - start});
    uint64_t used =
        std::min<uint64_t>(static_cast<uint64_t>(std::countr_one(word >> free)), inWord - free);
    b += used;
    start = b;
  }
  allocator.add({start, blocks - start});
}

// ---- ChunkStore ----

Task<Result<void>> ChunkStore::recover() {
  constexpr size_t kBufferedBytes = kMiB;
  CO_TRY(history_.load());
  Replayer replayer(env_, files_.superblock, maps_, deferred_.entries(), applied_);
  auto log = co_await RingLog::open(env_, files_.logFile(), files_.superblock.wal(), uuid(),
                                    [this, &replayer](Lsn lsn, Bytes bytes) -> Result<void> {
                                      TRY(replayer.replay(lsn, bytes));
                                      if (metadata_.bufferedBytes() >= kBufferedBytes)
                                        TRY(maps_.flush(replayer.applied()));
                                      return {};
                                    });
  if (!log)
    co_return fail(log.error().code,
                   (files_.superblock.ownLogFile() ? logPath(options_) : files_.path) + ": " +
                       log.error().message);
  log_ = std::move(*log);
  applied_ = replayer.applied();
  auto finished = co_await finishRecovery();
  if (!finished) co_await closeFiles();
  co_return finished;
}

Task<Result<void>> ChunkStore::finishRecovery() {
  auto bad = note(BadBlocks::kNote);
  CO_TRY(bad);
  bad_.load(*bad);
  if (files_.damagedSuperblock) {
    env_.log.warning("a superblock was damaged, and is rewritten",
                     {{"reason", files_.damagedSuperblock->error.message}});
    bad_.found(files_.superblock.dataBlocks, env_.reactor.wallNow());  // not a data block's number
    CO_TRY(putNote(BadBlocks::kNote, bad_.text()));
  }
  if (applied_ != log_->lastAppended())
    co_return fail(Errc::kCorrupt,
                   "the metadata of the store in " + options_.directory + " is at record " +
                       std::to_string(applied_) + ", its log at " +
                       std::to_string(log_->lastAppended()) +
                       ": one of them was replaced or lost writes; rebuild this store from its "
                       "replicas");
  CO_TRY(scanMaps());
  if (files_.inBucket) co_return co_await startUploader();
  if (log_->usedBytes() > 0) {
    CO_TRY(co_await checkpoint());
    CO_TRY(co_await log_->checkpoint());
  }
  co_await restoreCache();
  // Only the checkpoint has made the last records of a killed process durable.
  if (options_.discardPause) startDiscarder();
  co_return {};
}

void ChunkStore::startDiscarder() {
  discarder_.emplace(env_, *files_.file, files_.superblock, allocator_, guard_, closing_);
  guard_.onRelease([this](PhysRun run) { discarder_->freed(run); });
  background_.spawn(discarder_->run(*options_.discardPause));
}

// After a killed process, the recovered state may not be durable yet. It must be durable before the
// uploader discards data because of it.
Task<Result<void>> ChunkStore::startUploader() {
  CO_TRY(co_await files_.logFile().sync());
  CO_TRY(co_await files_.file->sync());
  Uploader& uploader = files_.inBucket->uploader();
  guard_.onRelease([&uploader](PhysRun run) { uploader.freed(run); });
  CO_TRY(uploader.start(allocator_));
  background_.spawn(flushRegularly());
  startCheckpoint();  // in the background, because it may wait for the bucket
  co_return {};
}

// Marks referenced places as used, and keeps logged data only where it matches the map's checksum.
// The rest was freed or overwritten by changes that the metadata already had.
Result<void> ChunkStore::scanMaps() {
  MapScanner scanner(metadata_, files_.superblock, [](const std::string&) { return false; });
  DeferredWrites::Map& kept = deferred_.entries();
  DeferredWrites::Map current;
  auto confirm = [&](ChunkId, uint32_t, const ExtentGroup& group) {
    for (const auto& run : group.runs()) {
      if (!run.written) continue;
      for (auto it = kept.lower_bound(run.phys);
           it != kept.end() && it->first < run.phys + run.count;) {
        auto entry = it++;
        const auto block = run.first + static_cast<uint32_t>(entry->first - run.phys);
        if (crc32c(entry->second.data.bytes()) == group.crc(block))
          current.insert(kept.extract(entry));
      }
    }
  };
  for (;;) {
    auto more = scanner.next(SIZE_MAX, confirm);
    TRY(more);
    if (!*more) break;
  }
  kept = std::move(current);
  scanner.addFree(allocator_);
  shared_ = scanner.takeShared();
  blobs_ = scanner.takeBlobs();
  poolSpace_ = scanner.poolSpace();
  maps_.setChunks(scanner.chunks());
  CAIRN_ASSERT(allocator_.freeBlocks() + scanner.usedBlocks() == files_.superblock.dataBlocks,
               "a block is either used or free");
  return {};
}

}  // namespace cairn::osd
