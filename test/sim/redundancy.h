// Chooses the cluster for a seed: replicated or erasure-coded. A scenario that does not specify the
// redundancy must pass with both.
#pragma once

#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {

// Two copies or three, on three OSDs.
ClusterOptions fewOsds(uint64_t seed);
// Odd seeds get three copies. Even seeds get the erasure code 4+2, 2+1 or 3+2. With 3+2 a chunk's
// last stripe is partial, because the chunk size is not a multiple of the stripe size.
// Half of the even seeds set StripedPool::minSize to the number of data shards. The other half set
// it one higher. For example, with 4+2 it is 4 or 5.
// The cluster has as many OSDs as one placement group needs, plus `more`.
ClusterOptions copiesOrShards(uint64_t seed, size_t more, Duration outAfter = 10min);

// How many OSDs a scenario may kill or pause at once. With that many missing, all data stays
// readable.
size_t mayBeAway(const ClusterOptions& options);

}  // namespace cairn::sim::test
