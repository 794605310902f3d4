// Checks of a whole cluster at rest. Requires: all mounts have ended, and all daemons are up. Call
// them from the test's main flow; a violation fails the test.
#pragma once

#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {

enum class Equality : uint8_t {
  kExact,      // compare every block and version; use it if no operation was interrupted
  kBelowSize,  // compare up to end of file; a killed mount may leave unequal copies past it
};

// Waits until deleted chunks and orphans are gone, every group has all its copies or shards, OSDs
// have dropped the groups that they left, and no stripe change is staged. Fails on a timeout.
void checkDrained(SimCluster& cluster);
// The MDS's invariants hold.
void checkState(SimCluster& cluster);
// OSDs store exactly the chunks that the MDS knows. The members of a group hold identical copies
// or, in an erasure-coded pool, matching shards.
void checkReplicas(SimCluster& cluster, Equality equality);
// Stops the daemons and runs the offline checker, which must find nothing.
void checkStores(SimCluster& cluster);

}  // namespace cairn::sim::test
