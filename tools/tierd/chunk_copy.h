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
  [[nodiscard]] const ChunkPlace& target() const { return to_; }

 private:
  Task<Result<void>> write(const ChunkPiece& piece, uint32_t offset);

  Link& link_;
  const ChunkPlace from_;
  ChunkPlace to_;
  // How many bytes of this chunk lie within the file's size, rounded up to a whole block.
  const uint32_t visibleEnd_;
  uint32_t end_;
  IntervalSet stored_;
};

}  // namespace cairn::tiering
