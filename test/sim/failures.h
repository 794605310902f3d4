// Fault injection for the daemons and the network of a simulated cluster.
#pragma once

#include <functional>
#include <vector>

#include "test/sim/run.h"

namespace cairn::sim::test {

Duration upTo(SimWorld& world, Duration most);
// Kills a random daemon (an OSD or the MDS) as if by SIGKILL, and restarts it some time later.
void killDaemon(Load& load);
// Injects a network fault, slows a disk or pauses a process, for up to `most`.
void disturb(Load& load, Duration most);

// Runs the simulation until a stripe change is in progress, or gives up after 2 s. Returns at once
// in a cluster without erasure coding.
void untilStaged(Load& load);
// Runs the simulation until a new primary is in the middle of taking over a group, or gives up
// after 4 s.
void untilTakingOver(Load& load);
// Picks `count` distinct OSDs at random.
std::vector<size_t> someOsds(SimCluster& cluster, size_t count);
// Kills or pauses each of these OSDs, runs `meanwhile`, and brings them back.
void sendAway(SimCluster& cluster, const std::vector<size_t>& which,
              const std::function<void()>& meanwhile);
// Kills or pauses up to `most` OSDs at once, and brings them back after their lease has run out.
// The load continues meanwhile.
void longAbsence(Load& load, size_t most);

// Kills OSDs one after the other, each while the cluster is recovering from the previous kill.
void killInTurn(Load& load);
// Cuts the power of all machines. Then repeats the following a random number of times, perhaps
// zero: restarts the daemons, and cuts the power again before the cluster is back in service. No
// mount survives.
void losePowerInTurn(SimCluster& cluster);

// Returns a random set of disk faults. Each fault silently damages a block when the block is
// written, and the damage lasts until the block is rewritten. The set never includes transient read
// errors, because such an error could recur after the block has been repaired.
DiskFaults lies(SimCluster& cluster, size_t osd);

}  // namespace cairn::sim::test
