// Skipping the chunk ids and session ids that lost metadata may have allocated. Ids are measured in
// seconds since 2020, as started.cc explains.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Raises the next chunk id to at least `to`, and records the skipped ids (State::foreignChunks).
Result<void> skipChunks(OpContext& ctx, uint64_t to);
// For an old copy of the metadata. Skips ids if its counters are ahead of the clock.
Result<void> skipIdsAheadOfClock(OpContext& ctx);
// `found` is a map that newer, lost metadata has written. Skips the ids that the lost metadata may
// have allocated, unless this server has skipped them at its start.
Result<void> skipIdsOf(OpContext& ctx, const ClusterMap& found);

}  // namespace cairn::mds::ops
