// copy_file_range(2) between two files of a mount, or inside one.
//
// Whole blocks are cloned if their offset within the chunk is the same in source and target. The
// two chunks then share the blocks at the OSDs, and no byte moves (osd.capnp, Clone). Sharing works
// only inside a placement group, so a new target chunk is allocated in its source's group.
//
// The client copies everything else by reading and writing it, including:
//   - partial blocks at the ends of the range;
//   - a partial last block of the source file, which may hold nonzero bytes past the end of file;
//   - data whose target is in another pool, or in an existing chunk of another group.
//
// A copy is not atomic: each byte has a value that the source held at some time during the call.
// An atomic copy would hold one file's lease while waiting for the other's, which could deadlock
// two mounts. So the source is flushed and inspected under its lease, then cloned under the
// target's lease.
#pragma once

#include "client/core/file.h"

namespace cairn::client {

// Returns the number of bytes copied, 0 at the end of the source. One call copies a limited amount,
// so that the caller can react to a signal soon. The bytes are as durable, and as visible to other
// clients, as written ones. Requires: the ranges do not overlap.
Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                 std::shared_ptr<Handle> out, uint64_t outOffset, uint64_t length,
                                 bool clearSuid);

}  // namespace cairn::client
