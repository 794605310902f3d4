// Chooses the cluster for a seed: replicated or erasure-coded. A scenario that does not specify the
// redundancy must pass with both.
#pragma once

#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {

// Two copies or three, on three OSDs.
ClusterOptions fewOsds(uint64_t seed);
// Odd seeds get three copies. Even seeds get 4+2, 2+1 or 3+2; with 3+2 a chunk's last stripe is
// incomplete. For half of the even seeds min-size is the number of data shards. The number of OSDs
// is the size of a group plus `more`.
ClusterOptions copiesOrShards(uint64_t seed, size_t more, Duration outAfter = 10min);

// How many OSDs the scenarios take away at once. All data stays readable.
size_t mayBeAway(const ClusterOptions& options);

}  // namespace cairn::sim::test
