// Copies a chunk into an empty chunk, and reads the copy back to verify it. Each write carries the
// checksums that the source OSD has stored, not newly computed checksums. So the target OSD also
// detects data that was corrupted in the memory of cairn-tierd.
//
// The whole chunk is copied, even data past the end of its file. A snapshot may hold a longer
// version of the file, which needs that data.
#pragma once

#include <unordered_set>

#include "tools/tierd/chunk_reads.h"

namespace cairn::tiering {

class ChunkCopy {
 public:
  // run() works in pieces of at most `pieceBytes`. It calls the Step after it has copied a piece,
  // and after it has read a piece back. If the Step returns an error, run() ends.
  using Step = std::function<Task<Result<void>>()>;

  ChunkCopy(Link& link, schema::TierCopy::Reader copy, uint64_t fileSize);

  // Call this first. Finds where the source has data, and returns the size of that data in bytes.
  Task<Result<uint64_t>> measure();
  // On success the copy is durable and equal to the source. After any error, the caller must drop
  // the copy. Errors:
  //   - kCorrupt: the source is damaged, or the copy differs from the source.
  //   - kStale: the source or the copy is gone.
  Task<Result<void>> run(uint32_t pieceBytes, Step step);
  // Use in place of run(). Makes the copy a clone of `original`, and compares each of its bytes
  // with the source. Requires: `original` is in the copy's placement group. Errors: those of run();
  // kNotFound if `original` is gone, or differs from the source.
  //
  // The comparison does not read the clone's redundant data, which may have been damaged long ago.
  // So share() also calls checkAllMembers() for the clone, unless `original` is in `checked`. If
  // that check passes, share() adds `original` to `checked`.
  Task<Result<void>> share(ChunkId original, std::unordered_set<ChunkId>& checked,
                           uint32_t pieceBytes, Step step);
  // Like run(), but the copy shares the blocks that are equal in the source and in `base`. The
  // chunk `base` may change or vanish at any time. Requires: `base` is in the copy's placement
  // group.
  // If `base` is damaged, the copy shares nothing. As in share(), the clone's redundant data is
  // checked unless `base` is in `checked`. A successful call adds the copy to `checked`.
  Task<Result<void>> derive(ChunkId base, std::unordered_set<ChunkId>& checked, uint32_t pieceBytes,
                            Step step);
  [[nodiscard]] const ChunkPlace& target() const { return to_; }

 private:
  Task<Result<void>> write(const ChunkPiece& piece, uint32_t offset);
  // `from` and `to` count from the start of the piece, which lies at `offset` of the chunk.
  Task<Result<void>> writeRange(const ChunkPiece& piece, uint32_t offset, uint32_t from,
                                uint32_t to);
  Task<Result<InMessage>> zeroRange(uint32_t offset, uint32_t length);
  Task<Result<void>> verify(uint32_t offset, const std::vector<uint32_t>& crcs);
  Task<Result<InMessage>> cloneFrom(ChunkId other);
  // The same range of the source and of the copy, which is a clone.
  Task<Result<std::pair<ChunkPiece, ChunkPiece>>> readBoth(uint32_t at, uint32_t length);
  // Changes the blocks of the copy in which `present` differs from `wanted`.
  Task<Result<void>> patch(const ChunkPiece& wanted, const ChunkPiece& present, uint32_t offset);
  Task<Result<void>> cloneAndPatch(ChunkId base, uint32_t pieceBytes, Step step);

  Link& link_;
  const ChunkPlace from_;
  ChunkPlace to_;
  // How many bytes of this chunk lie within the file's size, rounded up to a whole block.
  const uint32_t visibleEnd_;
  uint32_t end_;
  IntervalSet stored_;
};

}  // namespace cairn::tiering
