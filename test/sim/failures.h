// Fault injection for the daemons and the network of a simulated cluster.
#pragma once

#include <functional>
#include <vector>

#include "test/sim/run.h"

namespace cairn::sim::test {

Duration upTo(SimWorld& world, Duration most);
// SIGKILL of a daemon at a random moment, and its restart some time later.
void killDaemon(Load& load);
// Injects a network fault, slows a disk or pauses a process, for up to `most`.
void disturb(Load& load, Duration most);

// Runs until a stripe change is in progress, if one starts soon. Returns at once in a cluster
// without erasure coding.
void untilStaged(Load& load);
// Runs until a new primary is in the middle of taking over a group, if that happens soon.
void untilTakingOver(Load& load);
// Picks `count` distinct OSDs at random.
std::vector<size_t> someOsds(SimCluster& cluster, size_t count);
// Kills or pauses each of these OSDs, runs `meanwhile`, and brings them back.
void sendAway(SimCluster& cluster, const std::vector<size_t>& which,
              const std::function<void()>& meanwhile);
// Takes up to `most` OSDs away at once for longer than their lease, while the load continues.
void longAbsence(Load& load, size_t most);

// Kills daemons one after the other, each during the recovery from the previous kill.
void killInTurn(Load& load);
// Cuts the power of all machines, and usually once or twice more before the cluster is back in
// service. No mount is left afterwards.
void losePowerInTurn(SimCluster& cluster);

// A random set of silent disk faults. Damage persists until the block is rewritten. There are no
// transient read errors, because they could recur after the block has been repaired.
DiskFaults lies(SimCluster& cluster, size_t osd);

}  // namespace cairn::sim::test
