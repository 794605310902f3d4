// copy_file_range(2) between two files of a mount, or inside one.
//
// Whole blocks are cloned if their offset within the chunk is the same in source and target. The
// two chunks then share the blocks at the OSDs, and no byte moves (osd.capnp, Clone). Only chunks
// of the same placement group can share blocks, so a new target chunk is allocated in the group of
// the source chunk.
//
// The client copies everything else by reading and writing it, including:
//   - partial blocks at the ends of the range;
//   - a partial last block of the source file, which may hold nonzero bytes past the end of file;
//   - data whose target chunk is in another pool, or already exists in another group.
// There, an aligned piece of zeros becomes a hole.
//
// A copy is not atomic: each byte has a value that the source held at some time during the call.
// An atomic copy would hold one file's lease while waiting for the other's, which could deadlock
// two mounts. So a clone has two steps. Under the source's lease, the client flushes the source and
// looks up its chunks. Then, under the target's lease, it clones those chunks.
#pragma once

#include "client/core/file.h"

namespace cairn::client {

// Returns the number of bytes copied, 0 at the end of the source. One call copies a limited amount,
// so that the caller can react to a signal soon. The copied bytes become durable, and visible to
// other clients, in the same way as the bytes of a write. Requires: the ranges do not overlap.
Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                 std::shared_ptr<Handle> out, uint64_t outOffset, uint64_t length,
                                 bool clearSuid);

}  // namespace cairn::client
