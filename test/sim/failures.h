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

// Runs the simulation until a stripe change is in progress, or gives up after 2 s. Returns at once
// in a cluster without erasure coding.
void untilStaged(Load& load);
// Runs until a new primary is in the middle of taking over a group, or gives up after 4 s.
void untilTakingOver(Load& load);
// Picks `count` distinct OSDs at random.
std::vector<size_t> someOsds(SimCluster& cluster, size_t count);
// Kills or pauses each of these OSDs, runs `meanwhile`, and brings them back.
void sendAway(SimCluster& cluster, const std::vector<size_t>& which,
              const std::function<void()>& meanwhile);
// Kills or pauses up to `most` OSDs at once, and brings them back after their lease has run out.
// The load continues meanwhile.
void longAbsence(Load& load, size_t most);

// Kills daemons one after the other, each during the recovery from the previous kill.
void killInTurn(Load& load);
// Cuts the power of all machines. Then, a random number of times (perhaps zero), restarts the
// daemons and cuts the power again before the cluster is back in service. No mount survives.
void losePowerInTurn(SimCluster& cluster);

// A random set of disk faults that damage a block silently when it is written. The damage lasts
// until the block is rewritten. Transient read errors are left out, because they could recur after
// the block has been repaired.
DiskFaults lies(SimCluster& cluster, size_t osd);

}  // namespace cairn::sim::test
