// Tries changes of OSDs and pools on a copy of the cluster map, for `cairn plan` and `--dry-run`.
// It runs the code of the real commands, so it refuses the same changes.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds::ops {

// Returns the map as it would be once all data has moved. `state` stays unchanged.
//   - An OSD that is down and out is lost. A group that needs lost OSDs is left without members.
//   - Any other OSD that is down is expected to return. A pause of rebalancing is expected to end.
// Errors: those of osdSet, poolSet and poolCreate.
Result<ClusterMap> plan(State& state, schema::Plan::Reader changes);

}  // namespace cairn::mds::ops
