// Keeps the cluster map small enough for one message. Pure functions; any thread.
#pragma once

#include "common/cluster/cluster_map.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

// Errors: kNoSpace if the map would be too large with `more` further bytes.
Result<void> checkMapSize(const ClusterMap& map, size_t more = 0);

// Errors: kNoSpace if the mutation would make the map too large.
Result<void> checkMapFits(const ClusterMap& map, schema::Mutation::Reader m);

}  // namespace cairn::mds
