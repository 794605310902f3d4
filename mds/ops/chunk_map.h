// The life of chunks: from a file's chunk map to the garbage queue. Used by the operations.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Most chunks that one command frees. A larger truncation condemns the rest, for purge to free.
inline constexpr size_t kMaxDiscards = 4096;
// An unlinked inode with no more chunks or xattrs than this is freed by the command that unlinks
// it.
inline constexpr uint32_t kMaxFreedAtOnce = 64;
// Chunks that one allocChunks or removeChunks may name.
inline constexpr uint32_t kMaxChunksPerCommand = 1024;
// Large truncations of one file that may wait for purge at the same time.
inline constexpr size_t kMaxCondemned = 16;

// Most chunks per command that may be requested in the group of another chunk.
inline constexpr uint32_t kMaxNear = 64;

// Allocates a chunk at `index`, which must have no record. Prefers a group that accepts writes.
// With `near`, uses that chunk's group if it accepts writes and is in the file's pool.
Chunk allocate(OpContext& ctx, Inode& file, uint32_t index, ChunkId near = {});
// Allocates an unreferenced chunk in a group with full redundancy; none if no such group is found.
ChunkId allocateInWholeGroup(OpContext& ctx, const Pool& pool);
// Whether the chunk is where allocate() would put it.
bool isNear(OpContext& ctx, const Inode& file, const Chunk& chunk, ChunkId near);
// Records that the chunk holds data. Does nothing if it is not the file's chunk at `index`.
Result<void> markWritten(OpContext& ctx, const Inode& file, uint32_t index, ChunkId chunk);
// A new spare for a frozen chunk, in its group if that takes writes; an older one becomes garbage.
ChunkId allocateSpare(OpContext& ctx, const Inode& file, const Chunk& chunk);
// Replaces the chunk at `index` with `spare`, its copy. Does nothing if `spare` is not the chunk's
// current spare.
Result<void> replaceBySpare(OpContext& ctx, Inode& file, uint32_t index, ChunkId spare,
                            bool written);
// Queues a chunk that no chunk map references as garbage.
void discardChunk(OpContext& ctx, ChunkId id, PoolId pool);
// Moves a chunk from the chunk map to the garbage queue, or to the snapshot that holds it.
void discard(OpContext& ctx, Inode& file, const Chunk& chunk);
// Discards the first kMaxDiscards chunks at or after `from` and condemns the rest. Errors:
// kBusyTryLater if too many such truncations are pending.
Result<void> discardFrom(OpContext& ctx, Inode& file, uint32_t from);
// Discards up to `budget` condemned chunks, and updates `file.condemned` and `budget`.
Result<void> discardCondemned(OpContext& ctx, Inode& file, size_t& budget);

// kInvalid for no chunks or more than kMaxChunksPerCommand, kTooBig beyond the largest file.
Result<void> checkRange(uint32_t first, uint32_t count);

}  // namespace cairn::mds::ops
