// copy_file_range(2) between two files of a mount, or inside one.
//
// Data at the same chunk offset in source and target is cloned: the OSDs share the blocks, and no
// byte moves (osd.capnp, Clone). For that, a target chunk is allocated in the group of its source
// chunk. Only whole blocks are cloned. A partial last block of the source file is not, because it
// may hold nonzero bytes past the end of the file. The rest is read and written: the edges, and
// data that cannot be shared. Data cannot be shared between pools, or if the target chunk already
// exists in another group.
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
