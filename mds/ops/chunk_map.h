// Helpers for the MDS's operations: they add chunks to a file's chunk map, and move chunks from the
// map to the *garbage queue*, the list of chunks that are to be deleted from the OSDs.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Maximum number of chunks that one command frees. A *large truncation* cuts off more chunks than
// this limit. The truncation *condemns* the excess chunks: they are hidden at once, and are freed
// afterwards by `purge` commands.
inline constexpr size_t kMaxDiscards = 4096;
// The command that unlinks an inode also frees it, if the inode has at most this many chunks and at
// most this many xattrs.
inline constexpr uint32_t kMaxFreedAtOnce = 64;
// Maximum number of chunks in one allocChunks or removeChunks command.
inline constexpr uint32_t kMaxChunksPerCommand = 1024;
// Maximum number of unfinished large truncations per file. A truncation is finished when all its
// condemned chunks are freed.
inline constexpr size_t kMaxCondemned = 16;

// Maximum number of `near` ids in one allocChunks command (see allocate()).
inline constexpr uint32_t kMaxNear = 64;

// Allocates a chunk at `index`. Requires: the file has no chunk there.
//   - The chunk goes to the file's pool, or to the command's `overflowPool` if that is set. The MDS
//     sets `overflowPool` only if the file's pool is full and its tiering rule allows overflow.
//   - The chunk goes to the same placement group as the chunk `near`, so that the two chunks can
//     share blocks. If `near` is unset, or if its group accepts no writes, any group is used,
//     preferably a group that accepts writes and has room (mds/cluster/scarcity.h).
//   - `before` lists the preceding chunks of the file, in order. Where there is a choice, the chunk
//     avoids their OSDs (mds/cluster/spread.h).
Chunk allocate(OpContext& ctx, Inode& file, uint32_t index, ChunkId near = {},
               std::span<const Chunk> before = {});
// Allocates a chunk in a group with full redundancy, without adding it to a chunk map. Returns no
// id if no such group is found. If `near` is set, only the group of that chunk is considered.
ChunkId allocateInWholeGroup(OpContext& ctx, const Pool& pool, ChunkId near,
                             std::span<const Chunk> before);
// True if `chunk` is in the file's pool, and in the same placement group as `near`. If the group of
// `near` accepts no writes, only the pool is compared. Always true if the file's pool does not
// exist.
bool isNear(OpContext& ctx, const Inode& file, const Chunk& chunk, ChunkId near);
// Records that the chunk holds data. Does nothing if `chunk` is not the file's chunk at `index`.
Result<void> markWritten(OpContext& ctx, const Inode& file, uint32_t index, ChunkId chunk);
// Allocates a *spare*: an empty chunk into which a client copies the frozen `chunk`. Uses the group
// of `chunk` if that group accepts writes. If `chunk` already has a spare, the old spare becomes
// garbage.
ChunkId allocateSpare(OpContext& ctx, const Inode& file, const Chunk& chunk);
// Replaces the chunk at `index` with `spare`, its copy. Does nothing if `spare` is not the chunk's
// current spare.
Result<void> replaceBySpare(OpContext& ctx, Inode& file, uint32_t index, ChunkId spare,
                            bool written);
// Adds a chunk to the garbage queue. Requires: no chunk map references it.
void discardChunk(OpContext& ctx, ChunkId id, PoolId pool);
// Removes a chunk from the chunk map. If a snapshot holds the chunk, the snapshot keeps it.
// Otherwise the chunk goes to the garbage queue.
void discard(OpContext& ctx, Inode& file, const Chunk& chunk);
// Removes the chunks at index `from` and above: discards the first kMaxDiscards, and condemns the
// rest. Errors: kBusyTryLater if the file would exceed kMaxCondemned large truncations.
Result<void> discardFrom(OpContext& ctx, Inode& file, uint32_t from);
// Discards up to `budget` condemned chunks, and updates `file.condemned`. Reduces `budget` by the
// number of chunks examined.
Result<void> discardCondemned(OpContext& ctx, Inode& file, size_t& budget);

// Errors: kInvalid if `count` is 0 or above kMaxChunksPerCommand; kTooBig if the range exceeds the
// maximum file size.
Result<void> checkRange(uint32_t first, uint32_t count);

}  // namespace cairn::mds::ops
