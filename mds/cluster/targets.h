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
//   - All members of a group are *usable* (placement.h): they are marked `in`, have a weight above
//     0, and have a device class that the pool accepts.
//   - The members of a group are in distinct failure domains. A group has Pool.width() members, or
//     one per domain if there are fewer domains.
//   - Each failure domain, and each OSD in it, has a number of groups proportional to its weight,
//     rounded down or up. There is one exception, because a domain holds at most one member of each
//     group. If a domain's weight calls for more groups than the pool has, the other domains share
//     the excess by weight.
//   - Each OSD is the primary of about the same fraction of the groups that it holds.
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
