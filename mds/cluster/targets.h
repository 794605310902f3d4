// A placement group's *targets* are the OSDs that the group should be on. The MDS stores the
// targets. When OSDs, weights or the pool change, the MDS corrects them as little as possible.
// There are two aims: to give each OSD its exact *share* (a number of groups proportional to its
// weight), and to move little data. Targets that are computed from the cluster map alone, instead
// of being stored, cannot meet both aims:
//   - If a hash chooses the targets, an OSD gets a few percent more or fewer groups than its share.
//   - A balancing step after the hash can make the shares exact. But that step must start from
//     scratch after each change, so twice as much data moves as with the hash alone.
//
// After a correction the following holds, and tests check it:
//   - All members of a group are usable (common/cluster/domains.h).
//   - A failure domain holds at most Pool::perDomain members of a group. A group has Pool::width()
//     members, or as many as that limit allows.
//   - The members in one rack are on different hosts. If the rack has too few hosts for that, each
//     host gets the lowest limit with which the rack can still hold its members.
//   - Each failure domain, and each OSD in it, has a number of groups proportional to its weight,
//     rounded down or up. If a weight calls for more members than the limits allow, the other
//     domains or OSDs share the excess by weight.
//   - Members in Pool::primaryDomain come first, so one of them is the primary, and another one
//     succeeds it. Apart from that, each OSD leads about the same fraction of its groups.
//   - In a hybrid pool, each group has Pool::ssdCopies members on SSDs, and these come first.
//     Weights count only within a class. If a class has too few seats, the other class fills in.
//     While there are too few domains, such a pool only replaces missing members.
//   - Only slightly more data moves than is necessary to reach these shares. A returning OSD gets
//     back nearly all the groups whose data it still has.
//   - Each OSD shares groups with OSDs all over the cluster, not with a few fixed partners. So if
//     one OSD fails, all OSDs take part in the rebuild.
//   - A second correction changes nothing.
// Whether OSDs are up or down does not matter. The computation is deterministic and uses only
// integers, because it is part of the state machine: every metadata server must compute exactly the
// same targets.
//
// Pure functions; any thread.
#pragma once

#include <vector>

#include "common/cluster/cluster_map.h"

namespace cairn::mds {

// The OSDs of each group, the primary first.
using Members = std::vector<std::vector<OsdId>>;

// Corrects the `targets` of `pool`. `targets` may be empty on entry. For each group, `holders`
// lists the OSDs that already have all or most of the group's data; making such an OSD a target is
// cheap. In an erasure-coded pool, that is cheap only if the OSD is given the same shard that it
// already has (PlacementGroup.shards).
void correct(const ClusterMap& map, const Pool& pool, const Members& holders, Members& targets);

}  // namespace cairn::mds
