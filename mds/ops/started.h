// Skipping the chunk ids and session ids that lost metadata may have allocated. Ids are measured in
// seconds since 2020, as started.cc explains.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Makes `to` the next chunk id unless that is greater, and records the skipped ids as foreign.
Result<void> skipChunks(OpContext& ctx, uint64_t to);
// For an old copy of the metadata. Skips ids if its counters are ahead of the clock.
Result<void> skipIdsAheadOfClock(OpContext& ctx);
// Skips the ids of the metadata that made the map `found`, if the start has not passed them.
Result<void> skipIdsOf(OpContext& ctx, const ClusterMap& found);

}  // namespace cairn::mds::ops
