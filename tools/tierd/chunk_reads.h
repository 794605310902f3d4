// Reads a chunk at its primary, without a lease. The caller must cope with a chunk that changes
// meanwhile. `link` must outlive each task. Errors: kStale if the chunk is gone, kCorrupt if it is
// damaged, and those of Link::askPrimary().
#pragma once

#include <vector>

#include "common/base/interval_set.h"
#include "tools/tierd/link.h"

namespace cairn::tiering {

struct ChunkPlace {
  PoolId pool;
  ChunkId id;
  // True if data was stored in the chunk. If this is set and the OSD does not have the chunk, a
  // read fails instead of returning zeros.
  bool written = false;
};

struct StoredRanges {
  IntervalSet ranges;  // of bytes
  uint64_t bytes = 0;  // their total length
  uint32_t end = 0;    // of the last range
};
// Where the chunk has data.
Task<Result<StoredRanges>> storedRanges(Link& link, ChunkPlace chunk);

struct ChunkPiece {
  Buffer data;                 // empty if the whole piece is a hole
  std::vector<uint32_t> crcs;  // one for each block
};
// Requires: the range consists of whole blocks, and `length` is at most kMaxIoBytes.
Task<Result<ChunkPiece>> readPiece(Link& link, ChunkPlace chunk, uint32_t offset, uint32_t length);
// Like readPiece(), but returns only the checksums. In a replicated pool, the OSD takes them from
// its index and reads no data.
Task<Result<std::vector<uint32_t>>> readChecksums(Link& link, ChunkPlace chunk, uint32_t offset,
                                                  uint32_t length);

// Has each OSD of the group read its copy or shard of the chunk. Returns kCorrupt if one of them is
// damaged, or if two copies differ. Calls `step` after each piece. Requires: the chunk does not
// change.
Task<Result<void>> checkAllMembers(Link& link, ChunkPlace chunk,
                                   std::function<Task<Result<void>>()> step);

}  // namespace cairn::tiering
