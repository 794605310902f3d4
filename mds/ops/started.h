// The MDS may start from an old copy of its database, after the newer database was lost. These
// functions skip the chunk ids and session ids that the lost database may have allocated. Ids are
// derived from the clock, in seconds since 2020 (see started.cc).
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Raises the next chunk id to at least `to`, and records the skipped ids (State::foreignChunks).
Result<void> skipChunks(OpContext& ctx, uint64_t to);
// Call if the database is an old copy. Each start normally raises the id counters to the clock's
// time. If the counters are already ahead of the clock, that step skips no ids. This function
// handles that case: it moves the counters further ahead.
Result<void> skipIdsAheadOfClock(OpContext& ctx);
// `found` is a cluster map from the lost database. Skips the ids that the lost database may have
// allocated, unless this server already skipped them when it started.
Result<void> skipIdsOf(OpContext& ctx, const ClusterMap& found);

}  // namespace cairn::mds::ops
