// Reads chunks from the local store, and reports their damaged blocks instead of failing. One
// reactor thread.
#pragma once

#include "osd/service/block_range.h"
#include "osd/service/chunk_table.h"
#include "osd/service/member_calls.h"
#include "osd/service/throttle.h"
#include "osd/store.h"

namespace cairn::osd {

// Returns one hash per block, as in MemberDigest::hashes. A damaged block gets kDamagedHash.
// `stored` is the chunk's id in the store (inStore() in erasure/shard_ids.h).
// Requires: the range is locked.
Task<Result<std::vector<BlockHash>>> ownHashes(Store& store, ChunkId stored, BlockRange range);
// Reads the given shard of the chunk, and returns the blocks that fail their checksums or cannot be
// read. Reads 1 MiB at a time (kStretch in throttle.h), and holds a shared lock on each such range
// while reading it. Reference arguments must outlive the call.
Task<Result<std::vector<BlockRange>>> unreadable(Store& store, ChunkTable& chunks, ChunkId chunk,
                                                 uint8_t shard, Throttle& throttle);

}  // namespace cairn::osd
