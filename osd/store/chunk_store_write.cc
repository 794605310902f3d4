// Mutations: plan, make data durable, commit, apply.
#include <algorithm>

#include "osd/store/chunk_store.h"

namespace cairn::osd {

namespace {

// Writes of at least this size go directly to their places. Smaller ones go through the log: the
// data is written twice, but the reply waits for one disk operation instead of three.
constexpr size_t kDirectBytes = 64 * kKiB;
// Data limit of a record, which keeps the whole record well below a quarter of the smallest log.
constexpr uint32_t kInlineBlocks = 512 * kKiB / kBlockSize;
// Chunks whose maps are loaded in one step, and full chunks per remove record. Bounds the work of
// applying the record in one step.
constexpr size_t kRemoveChunks = 8;
// Small chunks per remove record. Each record waits for the disk.
constexpr size_t kRemoveSmallChunks = 128;
// Entries per record of dropGroup(). They include tombstones.
constexpr size_t kDropEntries = 512;
// The metadata's buffer is written behind in steps that do not stall the reactor.
constexpr size_t kMetadataBytes = 128 * kKiB;
// The last 1/16 of the reserve is only for Charge::kReplacement. Copy on write keeps its places,
// and could otherwise leave an erasure-coded pool no room for a change that frees space.
constexpr uint64_t kReplacementShare = 16;

Result<void> checkBlockRange(uint64_t offset, uint64_t length) {
  if (offset % kBlockSize != 0 || length % kBlockSize != 0 || length == 0 || offset > kChunkSize ||
      length > kChunkSize - offset)
    return fail(Errc::kInvalid, "a range of " + std::to_string(length) + " bytes at " +
                                    std::to_string(offset) + " is not whole blocks of a chunk");
  return {};
}

Result<void> checkData(uint64_t offset, uint64_t length, size_t crcs) {
  TRY(checkBlockRange(offset, length));
  if (crcs == length / kBlockSize) return {};
  return fail(Errc::kInvalid, std::to_string(crcs) + " checksums for " +
                                  std::to_string(length / kBlockSize) + " blocks");
}

uint32_t blockOf(uint64_t bytes) {
  return static_cast<uint32_t>(bytes / kBlockSize);
}

// Hands out the blocks of some runs one by one.
class Fresh {
 public:
  explicit Fresh(const std::vector<PhysRun>& runs) : runs_(runs) {}
  PhysBlock next() {
    if (used_ == runs_[at_].count) {
      ++at_;
      used_ = 0;
    }
    return runs_[at_].start + used_++;
  }

 private:
  const std::vector<PhysRun>& runs_;
  size_t at_ = 0;
  uint64_t used_ = 0;
};

enum class Keep { kReserved, kMapped };

// Assigns a place to each block of the range. A block keeps its place if `keep` covers it and it is
// not `immutable`; otherwise it gets a fresh one.
std::vector<Piece> planPieces(const ChunkMap& chunk, uint32_t first, uint32_t count, Keep keep,
                              const std::vector<bool>& immutable,
                              const std::vector<PhysRun>& runs) {
  std::vector<Piece> pieces;
  Fresh fresh(runs);
  uint32_t next = first;
  auto fillTo = [&](uint32_t to) {
    for (; next < to; ++next) appendPiece(pieces, {next, 1, fresh.next()});
  };
  chunk.forRuns(first, count, [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup&) {
    if (run.written && keep == Keep::kReserved) return;
    for (uint32_t i = 0; i < run.count; ++i) {
      if (!immutable.empty() && immutable[block + i - first]) continue;
      fillTo(block + i);
      appendPiece(pieces, {block + i, 1, run.phys + i});
      next = block + i + 1;
    }
  });
  fillTo(first + count);
  return pieces;
}

}  // namespace

Result<void> ChunkStore::alive() const {
  if (stopped_) return fail(*stopped_);
  return files_.inBucket ? files_.inBucket->uploader().alive() : Result<void>();
}

std::unexpected<Error> ChunkStore::stop(const Error& error, const std::string& what) {
  if (!stopped_) {
    std::string text = "the store in " + options_.directory + " takes no more changes, its " +
                       what + " failed: " + error.message;
    if (error.outOfSpace())
      text += "; free space on the file system of " + options_.directory +
              " (removing its file `ballast` frees some) and start the daemon again";
    else
      text += "; check the disk, then start the daemon again";
    stopped_ = Error(error.code == Errc::kCanceled ? Errc::kCanceled : Errc::kIo, std::move(text));
    if (log_) log_->cancel();  // without checkpoints, the log never gets free space
  }
  return fail(*stopped_);
}

Result<ChunkRef> ChunkStore::openToChange(ChunkId chunk, uint32_t first, uint32_t count,
                                          GroupId group) {
  auto opened = maps_.open(chunk, first, count);
  TRY(opened);
  if (!(*opened)->mayBeOf(group))
    return fail(Errc::kInvalid, "chunk " + std::to_string(chunk.value) + " belongs to " +
                                    nameOf((*opened)->header().group) + ", not to " +
                                    nameOf(group));
  return opened;
}

ChunkStore::Occupancy ChunkStore::occupancy(const ChunkMap& chunk, uint32_t first, uint32_t count) {
  Occupancy o;
  chunk.forRuns(first, count, [&](const ExtentGroup::Run& run, uint32_t, const ExtentGroup&) {
    (run.written ? o.written : o.reserved) += run.count;
  });
  o.holes = count - o.written - o.reserved;
  return o;
}

std::vector<bool> ChunkStore::immutableBlocks(const ChunkMap& chunk, uint32_t first,
                                              uint32_t count) const {
  std::vector<bool> immutable;
  chunk.forRuns(first, count, [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup&) {
    for (uint32_t i = 0; i < run.count; ++i) {
      if (!isImmutable(run, i)) continue;
      immutable.resize(count);
      immutable[block + i - first] = true;
    }
  });
  return immutable;
}

PhysBlock ChunkStore::placeAfter(const ChunkMap& chunk, uint32_t first) {
  if (first == 0 || !chunk.loaded((first - 1) / kGroupBlocks)) return kMaxPhysBlocks;
  const ChunkMap::Place before = chunk.place(first - 1);
  if (!before.mapped) return kMaxPhysBlocks;
  const PhysRun stored = onDisk({before.phys, 1});
  return stored.start + stored.count;
}

Result<void> ChunkStore::checkRoom(uint64_t blocks, uint64_t overwriting, Charge charge) const {
  const uint64_t growth = blocks - overwriting;
  const uint64_t soon = allocator_.freeBlocks() + guard_.retiredBlocks();
  const uint64_t kept = charge == Charge::kReplacement ? 0 : reserveBlocks_ / kReplacementShare;
  if (soon >= blocks + kept && (growth == 0 || soon >= growth + reserveBlocks_)) return {};
  return fail(Errc::kNoSpace,
              "the store in " + options_.directory + " is full: " +
                  std::to_string(soon * kBlockSize / kMiB) + " MiB are free, but it keeps " +
                  std::to_string(reserveBlocks_ * kBlockSize / kMiB) + " MiB in reserve");
}

Task<Result<std::vector<PhysRun>>> ChunkStore::takeBlocks(const ChunkMap& chunk, uint32_t first,
                                                          uint64_t blocks, uint64_t overwriting,
                                                          Charge charge) {
  std::vector<PhysRun> runs;
  if (blocks == 0) co_return runs;
  for (;;) {
    CO_TRY(checkRoom(blocks, overwriting, charge));
    if (allocator_.freeBlocks() >= blocks) break;
    co_await guard_.someReleased();
  }
  allocator_.take(blocks, placeAfter(chunk, first), runs);
  co_return runs;
}

// ---- Writing ----

Task<Result<void>> ChunkStore::write(ChunkId chunk, uint32_t offset, Buffer data,
                                     std::vector<uint32_t> crcs, Stamp stamp, Charge charge,
                                     Packing packing) {
  CO_TRY(checkData(offset, data.size(), crcs.size()));
  const uint32_t first = blockOf(offset), count = blockOf(data.size());
  if (data.size() < kDirectBytes && flushLags()) co_await deferred_.keepPace();
  CO_TRY(alive());
  auto opened = openToChange(chunk, first, count, stamp.group);
  CO_TRY(opened);
  ChunkRef map = *opened;  // held to the end: see ChunkMaps::open
  const Occupancy there = occupancy(*map, first, count);
  Record record;
  record.chunk = chunk;
  record.stamp = stamp;
  record.crcs = std::move(crcs);
  if (charge == Charge::kGrowth) CO_TRY(checkRoom(count, 0, charge));
  // How many fresh places may come from the reserve, if `written` of them replace written blocks.
  auto fromReserve = [&](uint64_t written) -> uint64_t {
    if (charge == Charge::kGrowth) return 0;
    return charge == Charge::kReplacement ? there.holes + written : written;
  };
  if (auto packed =
          co_await pack(*map, first, data, packing, count - fromReserve(there.written), charge)) {
    record.kind = RecordKind::kDirect;
    record.pieces = std::move(packed->pieces);
    co_return co_await writeDirect(std::move(record), packed->image, std::move(packed->places));
  }
  if (data.size() >= kDirectBytes) {
    auto fresh = co_await takeBlocks(*map, first, there.holes + there.written,
                                     fromReserve(there.written), charge);
    if (fresh) {
      record.kind = RecordKind::kDirect;
      record.pieces = planPieces(*map, first, count, Keep::kReserved, {}, *fresh);
      co_return co_await writeDirect(std::move(record), std::move(data), std::move(*fresh));
    }
    // A full store still takes overwrites, in place through the log.
    if (there.written == 0 || (count > kInlineBlocks && charge != Charge::kByBlock))
      co_return fail(std::move(fresh).error());
  }
  // Copy on write: shared and compressed blocks get new places, from the reserve if necessary.
  const std::vector<bool> immutable = immutableBlocks(*map, first, count);
  const auto copies = static_cast<uint64_t>(std::ranges::count(immutable, true));
  auto fresh = co_await takeBlocks(*map, first, there.holes + copies, fromReserve(copies), charge);
  CO_TRY(fresh);
  record.kind = RecordKind::kInline;
  record.pieces = planPieces(*map, first, count, Keep::kMapped, immutable, *fresh);
  co_return co_await writeInline(std::move(record), std::move(data));
}

Task<Result<void>> ChunkStore::fill(ChunkId chunk, uint32_t offset, Buffer data,
                                    std::vector<uint32_t> crcs, Stamp stamp, Packing packing) {
  CO_TRY(checkData(offset, data.size(), crcs.size()));
  const uint32_t first = blockOf(offset), count = blockOf(data.size());
  CO_TRY(alive());
  auto opened = openToChange(chunk, first, count, stamp.group);
  CO_TRY(opened);
  ChunkRef map = *opened;
  const Occupancy there = occupancy(*map, first, count);
  if (there.written != 0)
    co_return fail(Errc::kExists, "chunk " + std::to_string(chunk.value) +
                                      " has data where holes were to be filled");
  Record record;
  record.kind = RecordKind::kFill;
  record.chunk = chunk;
  record.stamp = stamp;
  record.crcs = std::move(crcs);
  if (auto packed = co_await pack(*map, first, data, packing, count, Charge::kByBlock)) {
    record.pieces = std::move(packed->pieces);
    co_return co_await writeDirect(std::move(record), packed->image, std::move(packed->places));
  }
  auto fresh = co_await takeBlocks(*map, first, there.holes, 0);
  CO_TRY(fresh);
  record.pieces = planPieces(*map, first, count, Keep::kReserved, {}, *fresh);
  co_return co_await writeDirect(std::move(record), std::move(data), std::move(*fresh));
}

Task<Result<void>> ChunkStore::writePiece(Buffer data, uint64_t offset) {
  co_await dataWrites_.acquire();
  std::vector<Buffer> parts;
  parts.push_back(std::move(data));
  auto written = co_await files_.file->write(std::move(parts), offset, false);
  dataWrites_.release();
  co_return written;
}

Task<Result<void>> ChunkStore::writeData(const std::vector<Piece>& pieces, Buffer data) {
  std::vector<PhysRun> runs;
  for (const Piece& piece : pieces) {
    const PhysRun stored = onDisk({piece.phys, piece.count});
    appendRun(runs, stored.start, stored.count);
  }
  std::vector<Task<Result<void>>> writes;
  size_t at = 0;
  for (const PhysRun& run : runs) {
    size_t bytes = run.count * kBlockSize;
    writes.push_back(writePiece(data.slice(at, bytes), files_.superblock.offsetOf(run.start)));
    at += bytes;
  }
  if (writes.size() == 1) co_return co_await std::move(writes[0]);
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(writes)));
  co_return {};
}

Task<Result<void>> ChunkStore::writeDirect(Record record, Buffer data, std::vector<PhysRun> fresh) {
  if (auto written = co_await writeData(record.pieces, std::move(data)); !written) {
    guard_.retire(fresh);  // nothing references them
    // kIo may concern only these blocks. Other errors are the host's, and callers would take its
    // kNoSpace for a full store.
    if (written.error().code != Errc::kIo) co_return stop(written.error(), "disk");
    co_return written;
  }
  // Sync the data before writing the record that references it. With forced unit access, the log's
  // durable write would not flush other data.
  if (auto synced = co_await dataSync_.sync(); !synced) co_return stop(synced.error(), "disk");
  co_return co_await commit(std::move(record), {});
}

Task<Result<void>> ChunkStore::writeInline(Record record, Buffer data) {
  // Copy the data: a slice would pin the whole receive buffer until the data is flushed.
  data = env_.buffers.copyOf(data.bytes());
  if (record.crcs.size() <= kInlineBlocks)
    co_return co_await commit(std::move(record), std::move(data));
  Record part{record.kind, record.stamp, record.chunk, {}, {}, {}};
  uint32_t done = 0;
  for (Piece piece : record.pieces) {
    while (piece.count > 0) {
      uint32_t room = kInlineBlocks - static_cast<uint32_t>(part.crcs.size());
      uint32_t n = std::min(piece.count, room);
      part.pieces.push_back({piece.first, n, piece.phys});
      part.crcs.insert(part.crcs.end(), record.crcs.begin() + done + part.crcs.size(),
                       record.crcs.begin() + done + part.crcs.size() + n);
      piece = {piece.first + n, piece.count - n, piece.phys + n};
      auto blocks = static_cast<uint32_t>(part.crcs.size());
      if (blocks < kInlineBlocks && done + blocks < record.crcs.size()) continue;
      Buffer slice = data.slice(done * kBlockSize, blocks * kBlockSize);
      CO_TRY(co_await commit(part, std::move(slice)));
      done += blocks;
      part.pieces.clear();
      part.crcs.clear();
    }
  }
  co_return {};
}

// ---- The other mutations ----

Task<Result<void>> ChunkStore::zero(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) {
  CO_TRY(checkBlockRange(offset, length));
  CO_TRY(alive());
  const uint32_t first = blockOf(offset), count = blockOf(length);
  auto opened = openToChange(chunk, first, count, stamp.group);
  CO_TRY(opened);
  ChunkRef map = *opened;
  if (!map->exists()) co_return {};  // all hole already
  Record record;
  record.kind = RecordKind::kZero;
  record.chunk = chunk;
  record.stamp = stamp;
  record.pieces.push_back({first, count, 0});
  co_return co_await commit(std::move(record), {});
}

Task<Result<void>> ChunkStore::unfill(ChunkId chunk, uint32_t offset, uint32_t length,
                                      Stamp stamp) {
  CO_TRY(checkBlockRange(offset, length));
  CO_TRY(alive());
  const uint32_t first = blockOf(offset), count = blockOf(length);
  const Fill* fill = history_.fillOf(stamp.group, stamp.version);
  if (fill == nullptr) co_return {};
  if (*fill != Fill{stamp.version, chunk, first, count})
    co_return fail(Errc::kInvalid, "change " + std::to_string(stamp.version.value) + " of " +
                                       nameOf(stamp.group) +
                                       " was already applied as a fill of different blocks");
  auto opened = openToChange(chunk, first, count, stamp.group);
  CO_TRY(opened);
  ChunkRef map = *opened;
  Record record;
  record.kind = RecordKind::kUnfill;
  record.chunk = chunk;
  record.stamp = stamp;
  record.pieces.push_back({first, count, 0});
  co_return co_await commit(std::move(record), {});
}

Task<Result<void>> ChunkStore::noteCommitted(GroupId group, ChunkVersion committed) {
  CO_TRY(alive());
  Record record;
  record.kind = RecordKind::kNote;
  record.stamp = {group, committed, committed};
  co_return co_await commit(std::move(record), {});
}

Task<Result<void>> ChunkStore::allocate(ChunkId chunk, uint32_t offset, uint32_t length,
                                        Stamp stamp) {
  CO_TRY(checkBlockRange(offset, length));
  CO_TRY(alive());
  const uint32_t first = blockOf(offset), count = blockOf(length);
  auto opened = openToChange(chunk, first, count, stamp.group);
  CO_TRY(opened);
  ChunkRef map = *opened;
  auto fresh = co_await takeBlocks(*map, first, occupancy(*map, first, count).holes, 0);
  CO_TRY(fresh);
  Record record;
  record.kind = RecordKind::kReserve;
  record.chunk = chunk;
  record.stamp = stamp;
  // Reserve only the holes: mapped blocks keep their places and data.
  Fresh places(*fresh);
  uint32_t next = first;
  auto fillTo = [&](uint32_t to) {
    for (; next < to; ++next) appendPiece(record.pieces, {next, 1, places.next()});
  };
  map->forRuns(first, count, [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup&) {
    fillTo(block);
    next = block + run.count;
  });
  fillTo(first + count);
  co_return co_await commit(std::move(record), {});
}

Task<Result<void>> ChunkStore::clone(ChunkId source, uint32_t sourceOffset, ChunkId target,
                                     uint32_t targetOffset, uint32_t length, Stamp stamp) {
  CO_TRY(checkBlockRange(sourceOffset, length));
  CO_TRY(checkBlockRange(targetOffset, length));
  if (source == target && sourceOffset < uint64_t{targetOffset} + length &&
      targetOffset < uint64_t{sourceOffset} + length)
    co_return fail(Errc::kInvalid, "source and target of a clone overlap");
  CO_TRY(alive());
  Record record;
  record.kind = RecordKind::kClone;
  record.chunk = target;
  record.stamp = stamp;
  record.clone = {source, blockOf(sourceOffset), blockOf(targetOffset), blockOf(length)};
  const CloneRange& range = record.clone;
  auto from = maps_.open(source, range.sourceFirst, range.count);
  CO_TRY(from);
  auto to = openToChange(target, range.first, range.count, stamp.group);
  CO_TRY(to);
  if (!(*from)->exists())
    co_return fail(Errc::kNotFound, "chunk " + std::to_string(source.value) + " does not exist");
  (*from)->forRuns(range.sourceFirst, range.count,
                   [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup& group) {
                     if (!run.written) return;
                     const uint32_t at = block - range.sourceFirst + range.first;
                     appendPiece(record.pieces, {at, run.count, run.phys});
                     for (uint32_t i = 0; i < run.count; ++i)
                       record.crcs.push_back(group.crc(run.first + i));
                   });
  co_return co_await commit(std::move(record), {});
}

Task<Result<void>> ChunkStore::remove(std::vector<ChunkId> chunks, Stamp stamp) {
  CO_TRY(alive());
  Record record;
  record.kind = RecordKind::kRemove;
  for (size_t done = 0; done < chunks.size(); done += record.chunks.size()) {
    record.chunks.clear();
    record.stamp = stamp;
    record.stamp.version.value += done;
    std::vector<ChunkRef> held;
    const size_t most = std::min(kRemoveSmallChunks, chunks.size() - done);
    for (size_t i = 0, groups = 0; i < most && groups < kRemoveChunks * kChunkGroups; ++i) {
      // Unlike yield(), a timer lets the reactor serve the network before more maps are loaded.
      if (i != 0 && i % kRemoveChunks == 0) co_await sleepFor(env_.reactor, 1us);
      auto opened = openToChange(chunks[done + i], 0, kChunkBlocks, stamp.group);
      CO_TRY(opened);
      groups += (*opened)->groupCount();
      held.push_back(*opened);
      record.chunks.push_back(chunks[done + i]);
    }
    CO_TRY(co_await commit(record, {}));
  }
  co_return {};
}

Result<void> ChunkStore::trimRemovals(GroupId group, ChunkVersion upTo) {
  TRY(alive());
  if (auto trimmed = maps_.trimRemovals(group, upTo); !trimmed)
    return stop(trimmed.error(), "metadata");
  if (metadata_.bufferedBytes() >= kMetadataBytes)
    if (auto flushed = maps_.flush(applied_); !flushed) return stop(flushed.error(), "metadata");
  return {};
}

// Like remove(), but leaves no tombstones. After a crash the rest of the group is consistent, and
// another call drops it.
Task<Result<void>> ChunkStore::dropGroup(GroupId group) {
  CO_TRY(alive());
  const std::vector<GroupId> known = history_.groups();
  if (!std::binary_search(known.begin(), known.end(), group)) co_return {};
  Record record;
  record.stamp.group = group;
  record.kind = RecordKind::kDrop;
  for (Changed last;;) {
    auto some = changes(group, last, kDropEntries);
    CO_TRY(some);
    if (some->empty()) break;
    record.chunks.clear();
    std::vector<ChunkRef> held;
    size_t existing = 0;
    for (const Changed& change : *some) {
      if (!change.removed && ++existing > kRemoveChunks) break;
      auto opened = maps_.openAll(change.chunk);
      CO_TRY(opened);
      const ChunkMap& map = **opened;
      if (map.exists() == change.removed || map.header().version != change.version ||
          !map.mayBeOf(group))
        co_return fail(Errc::kCorrupt, nameOf(group) +
                                           ": its history does not know the last change of chunk " +
                                           std::to_string(change.chunk.value) +
                                           ": rebuild this store from its replicas");
      held.push_back(*opened);
      record.chunks.push_back(change.chunk);
      last = change;
    }
    CO_TRY(co_await commit(record, {}));
  }
  record.kind = RecordKind::kForget;
  record.chunks.clear();
  co_return co_await commit(record, {});
}

// ---- Commit ----

Task<Result<void>> ChunkStore::commit(Record record, Buffer data) {
  CO_TRY(alive());
  std::string head = record.encode();
  std::vector<Buffer> parts;
  parts.push_back(env_.buffers.copyOf(bytesOf(head)));
  if (!data.empty()) parts.push_back(data);
  auto lsn = co_await log_->append(std::move(parts));
  if (!lsn) co_return stop(lsn.error(), "log");
  // If an earlier record could not be applied, this one is left to recovery too.
  CO_TRY(alive());
  CAIRN_ASSERT(*lsn == applied_ + 1, "records are applied in the order of the log");
  ChunkMaps::Renamed renamed;
  if (auto applied = maps_.apply(record, renamed); !applied)
    co_return stop(applied.error(), "metadata");
  applied_ = *lsn;
  countReferences(record, renamed);
  if (record.kind == RecordKind::kInline) applyData(record, *lsn, std::move(data));
  if (metadata_.bufferedBytes() >= kMetadataBytes)
    if (auto flushed = maps_.flush(applied_); !flushed) co_return stop(flushed.error(), "metadata");
  startFlush();
  startCheckpoint();
  co_return {};
}

// Updates the reference counts after a record was applied, and frees the places without any.
void ChunkStore::countReferences(const Record& record, const ChunkMaps::Renamed& renamed) {
  const PoolId pool = record.stamp.group.pool;
  uint64_t takenPlaces = renamed.fresh, freedPlaces = 0;
  for (const Piece& piece : record.pieces) {
    if (!record.isDirect() || !inBlob(piece.phys)) continue;
    const Blob blob = Blob::of(piece.phys);
    blobs_.create(blob, pool);
    takenPlaces += blob.places;
  }
  for (const PhysRun& run : renamed.gained) {
    if (inBlob(run.start))
      blobs_.share(run);
    else
      shared_.add(run);
  }
  std::vector<PhysRun> freed;
  for (const PhysRun& run : renamed.lost) {
    if (inBlob(run.start))
      blobs_.release(run, pool, freed);
    else
      shared_.release(run, freed);
  }
  for (const PhysRun& run : freed) {
    deferred_.drop(run);
    freedPlaces += run.count;
  }
  poolSpace_.change(pool, takenPlaces, freedPlaces);
  guard_.retire(freed);
}

void ChunkStore::applyData(const Record& record, Lsn lsn, Buffer data) {
  size_t at = 0;
  for (const Piece& piece : record.pieces)
    for (uint32_t i = 0; i < piece.count; ++i, at += kBlockSize)
      deferred_.put(piece.phys + i, {data.slice(at, kBlockSize), lsn});
}

}  // namespace cairn::osd
