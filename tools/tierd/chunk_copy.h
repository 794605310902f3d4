// Copies a chunk into an empty chunk, and reads the copy back to verify it. Each write carries the
// checksums that the source OSD has stored, not newly computed checksums. So the target OSD also
// detects data that was corrupted in the memory of cairn-tierd.
//
// The whole chunk is copied, even data past the end of its file. A snapshot may hold a longer
// version of the file, which needs that data.
#pragma once

#include "common/base/interval_set.h"
#include "tools/tierd/link.h"

namespace cairn::tiering {

class ChunkCopy {
 public:
  // run() works in pieces of at most `pieceBytes`. It calls the Step after it has copied a piece,
  // and after it has read a piece back. If the Step returns an error, run() ends.
  using Step = std::function<Task<Result<void>>()>;
  struct Place {
    PoolId pool;
    ChunkId id;
    // True if data was stored in the chunk. If this is set and the OSD does not have the chunk, a
    // read fails instead of returning zeros.
    bool written = false;
  };

  ChunkCopy(Link& link, schema::TierCopy::Reader copy, uint64_t fileSize);

  // Call this first. Finds where the source has data, and returns the size of that data in bytes.
  Task<Result<uint64_t>> measure();
  // On success the copy is durable and equal to the source. After any error, the caller must drop
  // the copy. Errors:
  //   - kCorrupt: the source is damaged, or the copy differs from the source.
  //   - kStale: the source or the copy is gone.
  Task<Result<void>> run(uint32_t pieceBytes, Step step);
  [[nodiscard]] const Place& target() const { return to_; }

 private:
  struct Piece {
    Buffer data;  // empty if the whole piece is a hole
    std::vector<uint32_t> crcs;
  };
  Task<Result<Piece>> read(Place from, uint32_t offset, uint32_t length);
  Task<Result<void>> write(const Piece& piece, uint32_t offset);

  Link& link_;
  const Place from_;
  Place to_;
  // How many bytes of this chunk lie within the file's size, rounded up to a whole block.
  const uint32_t visibleEnd_;
  uint32_t end_;
  IntervalSet stored_;
};

}  // namespace cairn::tiering
