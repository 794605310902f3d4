// Checks of a whole cluster at rest. Requires: all mounts have ended, and all daemons are up. Call
// these functions from the test's main flow. A violation fails the test.
#pragma once

#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {

enum class Equality : uint8_t {
  kExact,      // compare every block and version; use it if no operation was interrupted
  kBelowSize,  // compare up to end of file; a killed mount may leave unequal copies past it
};

// Waits until all of these hold, and fails the test on a timeout:
//  - Deleted chunks and orphans are gone.
//  - Every placement group has all its copies or shards.
//  - Each OSD has dropped its data of the groups that it has left.
//  - No change of a stripe is staged.
void checkDrained(SimCluster& cluster);
// Checks that the MDS's invariants hold.
void checkState(SimCluster& cluster);
// Checks that the OSDs store exactly the chunks that the MDS knows. Also checks that the members of
// each group hold identical copies or, in an erasure-coded pool, matching shards.
void checkReplicas(SimCluster& cluster, Equality equality);
// Stops each OSD and runs the offline checker on its store. The checker must find no problem.
void checkStores(SimCluster& cluster);

}  // namespace cairn::sim::test
