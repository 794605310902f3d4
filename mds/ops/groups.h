// Maintains the membership of placement groups: in-sync members, joining members and their shards.
//
// A group's *target* is the list of OSDs that the group should be on (mds/cluster/targets.h). Its
// member list, `osds`, holds the in-sync members. The rule, for a group that has a member list:
//   1. An OSD that is down leaves `osds`. If all members are down, the list stays, because other
//      OSDs may lack acknowledged writes. The exception is `complete`, below.
//   2. Once a full-width target is entirely in `osds`, `osds` becomes the target, in its order:
//      surplus members leave, and the target's first OSD is the primary again. With fewer failure
//      domains than copies, no in-sync member leaves.
//   3. Each target OSD that is up and not in `osds` is `joining`.
// Any change of `osds`, `joining`, `complete` or a member's shard sets the group's epoch to the
// map's epoch. The rule changes nothing else.
//
// While rebalancing is paused, a group's target is its in-sync members (pausedTarget). If these are
// too few, the group's `away` OSDs are added, except those marked out. Any remaining places go to
// OSDs of the usual target whose failure domain the group does not use yet. So a group with all its
// members stays in place, and a short absence moves no data. An OSD that was joining only to
// rebalance leaves the group and deletes the data that it received. An interrupted move therefore
// restarts from the beginning. To keep that OSD, the group would have to send it every write during
// the pause, or compare all its data afterwards.
//
// An OSD enters `osds` when the group gets its first member list, or when the primary reports it as
// synced (group_report.cc). So every member holds every acknowledged write, or its shard of it.
//
// `complete`. Suppose three OSDs of a group lose power together and are marked down one by one.
// Only the last one stays in sync. If it never returns, the full copies on the other two would be
// useless. But a group with fewer than minSize members in sync acknowledges no mutation
// (PoolInfo.minSize). So an OSD that went down while the group was below minSize still holds all
// acknowledged mutations. `complete` lists these OSDs.
//   - If fewer than Pool::needed() in-sync members are up, the group has no copy, or too few shards
//     to read. Such a group is not served, so it cannot change. Its `complete` OSDs return to
//     `osds` once they are up.
//   - A member removed by a report lacks a mutation and is never `complete`.
//   - In a replicated pool, the returning OSDs replace the missing members. In an erasure-coded
//     pool they are added to the remaining members. A `complete` OSD may lack a mutation that was
//     started but not acknowledged. So before the primary finishes such a mutation, it sends a
//     report that removes these OSDs from `complete`.
//
// Shards. In an erasure-coded pool members are not interchangeable, and only distinct shards count
// as in sync (PlacementGroup::inSync).
//   - In the first list, member i holds shard i. An OSD, even one that is down, keeps its shard
//     while it is in the target, `osds`, `joining`, `complete` or `away`. So it only has to catch
//     up when it returns. The primary may hold any shard.
//   - An OSD that enters the target gets a shard that no other target OSD holds. If a surplus
//     member holds that shard, the shard moves to the new OSD. Both are members until the new one
//     is in sync and rule 2 applies.
//   - Target OSDs hold distinct shards; otherwise the whole target could be in sync with a shard
//     missing. If a changed target has two holders of one shard, the holder that is in sync keeps
//     the shard. If neither is, the one that was in sync earlier keeps it. The other starts over
//     with a different shard.
//
// Away (ClusterState.away): OSDs that left `osds` and have not been in sync since. They keep their
// data, so they only have to catch up when they return, even if the group has replaced them. An OSD
// that is up and not a member has deleted the data, and is dropped from the list.
#pragma once

#include "mds/cluster/placement.h"
#include "mds/state/state.h"

namespace cairn::mds::ops {

// Starts the next epoch of `cluster`: corrects the targets (mds/cluster/targets.h) and applies the
// rule to all groups. A group gets its first member list, a copy of its target, only when the
// target has full width. This keeps clients from writing to a partial group. A group whose data was
// declared lost gets a new list as soon as its target has enough OSDs for writes. Until the first
// chunk is allocated, all groups are reset to their targets, so every new OSD gets its share at
// once.
void newEpoch(ClusterState& cluster, const Counters& counters);

// Applies the rule to one group that has a list; the caller updates the epochs. `placed` is the
// group's target, and `away` its entry in ClusterState.
void settle(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& placed,
            PlacementGroup& group, std::vector<OsdId>& away);

// Applies the rule to `next`, the new state of group `index` in `cluster`. In-sync members that are
// missing from `next.osds` have failed, and are recorded as away.
void settle(ClusterState& cluster, const Pool& pool, PgIndex index, PlacementGroup& next);

// The target of a group while rebalancing is paused.
std::vector<OsdId> pausedTarget(const ClusterMap& map, const Pool& pool,
                                const std::vector<OsdId>& placed, const PlacementGroup& group,
                                const std::vector<OsdId>& away);

// Marks an OSD up. Also marks it in, if it was put out automatically after a long absence.
inline void comeUp(OsdEntry& osd) {
  osd.up = true;
  osd.in = osd.in || osd.autoOut;
  osd.autoOut = false;
}

}  // namespace cairn::mds::ops
