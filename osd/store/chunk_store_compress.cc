// Writes that store blobs. Such a write is a direct write of fewer bytes.
#include <algorithm>

#include "common/logging/log.h"
#include "osd/store/blob_codec.h"
#include "osd/store/chunk_store.h"

namespace cairn::osd {

namespace {

// A blob cannot go through the log, so it costs a small write two more disk operations. A small
// write is compressed only if it adds at least this many blocks. Small overwrites tend to repeat.
constexpr uint32_t kLeastNewBlocks = 4;

// Consecutive blocks of a write.
struct Segment {
  uint32_t blocks = 0;
  uint32_t places = 0;
  [[nodiscard]] bool isBlob() const { return places < blocks; }
};

// Compresses the `wanted` blocks of `data`. Fills the start of `image` with the bytes for the disk,
// and returns its segments. Returns no segments if nothing shrinks.
std::vector<Segment> packImage(Compression method, Bytes data, const std::vector<bool>& wanted,
                               MutBytes image) {
  std::vector<Segment> segments;
  size_t used = 0;
  for (size_t block = 0; block < wanted.size();) {
    uint32_t n = 1;
    while (n < kBlobBlocks && block + n < wanted.size() && wanted[block + n] == wanted[block]) ++n;
    const Bytes blocks = data.subspan(block * kBlockSize, n * kBlockSize);
    const uint32_t places =
        wanted[block] && n > 1 ? encodeBlob(method, blocks, image.subspan(used)) : 0;
    segments.push_back({n, places == 0 ? n : places});
    used += segments.back().places * kBlockSize;
    block += n;
  }
  if (used == data.size()) return {};
  for (const Segment& segment : segments) {
    if (!segment.isBlob()) std::memcpy(image.data(), data.data(), segment.blocks * kBlockSize);
    data = data.subspan(segment.blocks * kBlockSize);
    image = image.subspan(segment.places * kBlockSize);
  }
  return segments;
}

// Takes the places for the segments, and appends them to `taken`. Returns the pieces for the
// map, from block `first` on. If the free space is too fragmented, takes nothing and returns no
// pieces.
std::vector<Piece> placeSegments(Allocator& allocator, const std::vector<Segment>& segments,
                                 uint32_t first, PhysBlock hint, std::vector<PhysRun>& taken) {
  std::vector<Piece> pieces;
  for (const Segment& segment : segments) {
    const std::optional<PhysBlock> start = allocator.findRun(segment.places, hint);
    if (!start) {
      for (const PhysRun& run : std::exchange(taken, {})) allocator.add(run);
      return {};
    }
    allocator.take(segment.places, *start, taken);
    const PhysBlock phys =
        segment.isBlob() ? Blob{*start, segment.places, segment.blocks}.address() : *start;
    appendPiece(pieces, {first, segment.blocks, phys});
    first += segment.blocks;
    hint = *start + segment.places;
  }
  return pieces;
}

}  // namespace

// A block with a place of its own stays uncompressed. So reserved space remains a promise, and
// blocks that change often are not compressed again and again.
std::vector<bool> ChunkStore::blocksToCompress(const ChunkMap& chunk, uint32_t first,
                                               uint32_t count, Packing packing) const {
  if (packing.method == Compression::kNone) return {};
  const Occupancy there = occupancy(chunk, first, count);
  if (there.reserved != 0 || (count < kBlobBlocks && there.holes < kLeastNewBlocks)) return {};
  std::vector<bool> wanted(count, true);
  std::fill_n(wanted.begin(), std::min(packing.skippedBlocks, count), false);
  chunk.forRuns(first, count, [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup&) {
    for (uint32_t i = 0; i < run.count; ++i)
      if (!isImmutable(run, i)) wanted[block + i - first] = false;
  });
  if (std::ranges::count(wanted, true) < 2) return {};
  return wanted;
}

Task<std::optional<ChunkStore::PackedWrite>> ChunkStore::pack(const ChunkMap& chunk, uint32_t first,
                                                              Buffer data, Packing packing,
                                                              uint64_t growth, Charge charge) {
  const auto count = static_cast<uint32_t>(data.size() / kBlockSize);
  const std::vector<bool> wanted = blocksToCompress(chunk, first, count, packing);
  if (wanted.empty()) co_return std::nullopt;

  co_await compressors_.acquire();
  Buffer image = env_.buffers.get(data.size());
  std::vector<Segment> segments;
  co_await offloaded(env_.reactor, [&] {
    segments = packImage(packing.method, data.bytes(), wanted, image.bytes());
  });
  compressors_.release();
  if (segments.empty() || !co_await allowBlobs()) co_return std::nullopt;

  uint64_t places = 0;
  for (const Segment& segment : segments) places += segment.places;
  for (;;) {
    if (!checkRoom(places, places - std::min(places, growth), charge)) co_return std::nullopt;
    if (allocator_.freeBlocks() >= places) break;
    co_await guard_.someReleased();
  }
  const PhysBlock hint = placeAfter(chunk, first);
  PackedWrite packed{.image = image.slice(0, places * kBlockSize)};
  packed.pieces = placeSegments(allocator_, segments, first,
                                allocator_.findRun(places, hint).value_or(hint), packed.places);
  if (packed.pieces.empty()) co_return std::nullopt;
  co_return packed;
}

// Flags the superblocks before the first blob is written, so that older releases refuse the store.
Task<bool> ChunkStore::allowBlobs() {
  if (files_.superblock.hasBlobs) co_return true;
  const auto lock = co_await flagging_.lock();
  if (files_.superblock.hasBlobs || flaggingFailed_) co_return files_.superblock.hasBlobs;
  Superblock flagged = files_.superblock;
  flagged.hasBlobs = true;
  // A copy that was damaged comes first, so that the only good copy is never at risk.
  const uint64_t first = files_.damagedSuperblock ? files_.damagedSuperblock->copy : 0;
  for (uint64_t i = 0; i < kSuperblockCopies; ++i) {
    const auto written =
        co_await writeSuperblock(env_, *files_.file, flagged, (first + i) % kSuperblockCopies);
    if (written) continue;
    env_.log.warning("a superblock cannot be written, so nothing is compressed: check the disk",
                     {{"reason", written.error().message}});
    flaggingFailed_ = true;
    co_return false;
  }
  files_.superblock.hasBlobs = true;
  co_return true;
}

}  // namespace cairn::osd
