// Targets: the OSDs that each placement group of a pool should be on. Targets are stored, and
// corrected as little as possible when OSDs, weights or the pool change. The aim is to give each
// OSD its exact *share* (a number of groups proportional to its weight) and to move little data.
// Targets computed from the map alone cannot achieve both. With a hash, an OSD gets a few percent
// more or fewer groups than its share. Balancing the hash's result from scratch after each change
// would double the data moved.
//
// After a correction the following holds, and tests check it:
//   - All members of a group are *usable* (placement.h): they are marked `in`, have a weight above
//     0, and have a device class that the pool accepts.
//   - The members of a group are in distinct failure domains. A group has Pool.width() members, or
//     one per domain if there are fewer domains.
//   - Each failure domain, and each OSD in it, has a number of groups proportional to its weight,
//     rounded down or up. One exception: a domain holds at most one member of each group. If its
//     weight calls for more groups than the pool has, the other domains share the excess by weight.
//   - Each OSD is the primary of about the same fraction of the groups that it holds.
//   - Barely more data moves than these shares require. A returning OSD gets back nearly all the
//     groups whose data it still has.
//   - The groups of one OSD have their other copies spread over all OSDs, so all OSDs take part in
//     a rebuild.
//   - A second correction changes nothing.
// Whether OSDs are up or down does not matter. The result is bit-deterministic and uses only
// integers, because it is part of the state machine: every metadata server must compute the same
// targets.
//
// Pure functions; any thread.
#pragma once

#include <vector>

#include "common/cluster/cluster_map.h"

namespace cairn::mds {

// The OSDs of each group, the primary first.
using Members = std::vector<std::vector<OsdId>>;

// Corrects `targets`, which may be empty, for `pool`. `holders` lists, per group, the OSDs that
// have all or most of its data, so that moving the group to them is cheap. In an erasure-coded pool
// the move is cheap only for the shard that the OSD already has (PlacementGroup.shards).
void correct(const ClusterMap& map, const Pool& pool, const Members& holders, Members& targets);

}  // namespace cairn::mds
