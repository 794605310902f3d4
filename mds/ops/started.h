// Skipping the chunk ids and session ids that lost metadata may have allocated. Ids are measured in
// seconds since 2020, as started.cc explains.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// For an old copy of the metadata. Skips ids if its counters are ahead of the clock.
Result<void> skipIdsAheadOfClock(OpContext& ctx);
// Skips the ids of the metadata that made the map `found`, if they are ahead of the clock.
Result<void> skipIdsOf(OpContext& ctx, const ClusterMap& found);

}  // namespace cairn::mds::ops
