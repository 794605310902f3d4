// Targets: the OSDs that each placement group of a pool should be on. Targets are stored, and
// corrected as little as possible when OSDs, weights or the pool change. Computing them from the
// map alone cannot both give each OSD its exact share of the groups and move little data. With
// hashing, the shares are off by a few percent. Fixing that by rehashing after each change doubles
// the data moved.
//
// After a correction (tested):
//   - All members of a group are usable (placement.h) and in distinct failure domains. A group has
//     Pool.width() members, or one per domain if there are fewer domains.
//   - Each failure domain, and each OSD in it, has a number of groups proportional to its weight,
//     rounded down or up. A domain holds at most one copy of each group; if its share by weight
//     exceeds the pool's number of groups, the other domains divide the excess by weight. The
//     primary roles are divided among the OSDs in proportion to their numbers of groups.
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
