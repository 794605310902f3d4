// Reads chunks of the local store that may have damaged blocks. One reactor thread.
#pragma once

#include "osd/service/block_range.h"
#include "osd/service/chunk_table.h"
#include "osd/service/member_calls.h"
#include "osd/service/throttle.h"
#include "osd/store.h"

namespace cairn::osd {

// One hash per block, as in MemberDigest::hashes. Requires: the range is locked.
Task<Result<std::vector<BlockHash>>> ownHashes(Store& store, ChunkId stored, BlockRange range);
// The blocks of the chunk's shard that fail their checksums or cannot be read. Locks each stretch
// (throttle.h) shared while reading it. Reference arguments must outlive the call.
Task<Result<std::vector<BlockRange>>> unreadable(Store& store, ChunkTable& chunks, ChunkId chunk,
                                                 uint8_t shard, Throttle& throttle);

}  // namespace cairn::osd
