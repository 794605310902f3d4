// The life of chunks: from a file's chunk map to the garbage queue. Used by the operations.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Maximum number of chunks that one command frees. A larger truncation *condemns* the remaining
// chunks: they are hidden at once, and later `purge` commands free them.
inline constexpr size_t kMaxDiscards = 4096;
// The command that unlinks an inode also frees it, if the inode has at most this many chunks and at
// most this many xattrs.
inline constexpr uint32_t kMaxFreedAtOnce = 64;
// Maximum number of chunks that one allocChunks or removeChunks may name.
inline constexpr uint32_t kMaxChunksPerCommand = 1024;
// Maximum number of large truncations of one file that may wait for purge at the same time.
inline constexpr size_t kMaxCondemned = 16;

// Maximum number of `near` ids in one allocChunks command (see allocate()).
inline constexpr uint32_t kMaxNear = 64;

// Allocates a chunk at `index`. Requires: the file has no chunk there.
//  - Pool: the file's pool. If that is full, the command names another one (`overflowPool`).
//  - Group: the one to which the chunk id `near` hashes, so that the two chunks can share blocks.
//    If `near` is unset or its group accepts no writes: any group, preferably one that does.
Chunk allocate(OpContext& ctx, Inode& file, uint32_t index, ChunkId near = {});
// Allocates a chunk in a group with full redundancy, without adding it to a chunk map. Returns no
// id if no such group is found.
ChunkId allocateInWholeGroup(OpContext& ctx, const Pool& pool);
// True if `chunk` is in the file's pool, and in the group to which `near` hashes. If that group
// accepts no writes, being in the pool is enough. Also true if the file's pool does not exist.
bool isNear(OpContext& ctx, const Inode& file, const Chunk& chunk, ChunkId near);
// Records that the chunk holds data. Does nothing if `chunk` is not the file's chunk at `index`.
Result<void> markWritten(OpContext& ctx, const Inode& file, uint32_t index, ChunkId chunk);
// Allocates a *spare*: an empty chunk into which a client copies the frozen `chunk`. Uses the group
// of `chunk` if that group accepts writes. The chunk's previous spare becomes garbage.
ChunkId allocateSpare(OpContext& ctx, const Inode& file, const Chunk& chunk);
// Replaces the chunk at `index` with `spare`, its copy. Does nothing if `spare` is not the chunk's
// current spare.
Result<void> replaceBySpare(OpContext& ctx, Inode& file, uint32_t index, ChunkId spare,
                            bool written);
// Adds a chunk to the garbage queue. Requires: no chunk map references it.
void discardChunk(OpContext& ctx, ChunkId id, PoolId pool);
// Moves a chunk from the chunk map to the garbage queue, or to the snapshot that holds it.
void discard(OpContext& ctx, Inode& file, const Chunk& chunk);
// Discards the first kMaxDiscards chunks at or after `from` and condemns the rest. Errors:
// kBusyTryLater if too many truncations of this file wait for purge (kMaxCondemned).
Result<void> discardFrom(OpContext& ctx, Inode& file, uint32_t from);
// Discards up to `budget` condemned chunks, and updates `file.condemned` and `budget`.
Result<void> discardCondemned(OpContext& ctx, Inode& file, size_t& budget);

// Errors: kInvalid if `count` is 0 or above kMaxChunksPerCommand; kTooBig if the range exceeds the
// maximum file size.
Result<void> checkRange(uint32_t first, uint32_t count);

}  // namespace cairn::mds::ops
