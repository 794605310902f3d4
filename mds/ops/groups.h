// Maintains the membership of placement groups: in-sync members, joining members and their shards.
//
// A group's *target* is the list of OSDs that the group should be on (mds/cluster/targets.h). A
// *full-width* target has one OSD for each of the pool's copies or shards (Pool::width()). The
// group's member list, `osds`, holds the in-sync members; `joining` is a separate list. Below, "the
// rule" means these three steps, which apply to every group whose `osds` is not empty:
//   1. An OSD that is down leaves `osds`. Exception: if all OSDs in `osds` are down, the list stays
//      as it is, because the OSDs outside it may lack acknowledged writes. Only an OSD from
//      `complete` (see below) can then replace the down members.
//   2. If the target is full-width and all its OSDs are in `osds`, then `osds` is set to the
//      target. So the members outside the target leave, and the target's first OSD becomes the
//      primary. If the cluster has too few failure domains, the target is not full-width, and this
//      step does nothing. It also does nothing while all OSDs in `osds` are down.
//   3. Each target OSD that is up and not in `osds` is `joining`.
// Any change of `osds`, `joining`, `complete` or a member's shard sets the group's epoch to the
// map's epoch. The rule changes nothing else in the group.
//
// While rebalancing is paused, the rule uses another target (pausedTarget). That target has up to
// Pool::width() OSDs, taken from these sources in this order:
//   - the in-sync members, so that a group with all its copies or shards in sync does not move;
//   - the `away` OSDs (see below) that are not marked out, so that a short absence moves no data;
//   - the OSDs of the usual target. Such an OSD is skipped if the paused target already has
//     Pool::perDomain OSDs in the same failure domain.
// If a group is in the middle of a move, its paused target can have too many OSDs in one failure
// domain. Such a group keeps its usual target, and so finishes the move. Exception: if the paused
// target is exactly `osds`, the group uses the paused target. The pause then takes no member away,
// and only delays the correction.
// An OSD that was joining only to rebalance is not in the paused target. So it leaves `joining` as
// the pause begins. That OSD deletes the data that it received, and starts over after the pause.
// Keeping the data would be costly. The primary would have to send every write to the OSD during
// the pause, or compare all the OSD's data afterwards.
//
// An OSD enters `osds` in one of three ways:
//   - The group gets its first member list.
//   - The primary reports that the OSD is in sync (group_report.cc).
//   - The OSD returns from the list `complete` (see below).
// In each case the OSD lacks nothing. So every OSD in `osds` holds every acknowledged write, or its
// shard of that write. (osd_register.cc handles an OSD whose store was replaced by an older copy.)
//
// `complete` lists OSDs that have left `osds` but still hold all acknowledged mutations. A group
// with fewer than PoolInfo.minSize members in sync acknowledges no mutation. So if a member goes
// down and fewer than minSize remain, that member misses nothing and enters `complete`. The list is
// cleared when minSize members are in sync again.
// Example: three OSDs lose power together and are marked down one by one. Only the last one stays
// in `osds`. Without `complete`, the group would have to wait for that last OSD, even if one of the
// other two returned first and lacked nothing.
// Further rules for `complete`:
//   - A read needs Pool::needed() in-sync members that are up: one copy, or four shards of a 4+2
//     code. While the group has fewer such members, it is not served, so its data cannot change. In
//     that state, every `complete` OSD that is up returns to `osds`.
//   - If minSize is lowered to the size of `osds` or less while all members are down, the
//     `complete` OSDs, which are down too, return to `osds`. So any of them can be the first to
//     serve. Step 1 removes the others in the epoch that marks that OSD up.
//   - If the primary reports a member as failed, that member lacks a mutation. So it leaves `osds`
//     without entering `complete`.
//   - In a replicated pool, returning `complete` OSDs replace the members that are down. In an
//     erasure-coded pool, the returning OSDs are added to the members that are still up.
//   - In an erasure-coded pool, a new primary may find a mutation that an earlier primary staged
//     but never acknowledged. A `complete` OSD may lack that mutation. So before the new primary
//     applies the mutation, it sends the MDS a report that removes the OSD from `complete`.
//
// Shards. In an erasure-coded pool members are not interchangeable. Two in-sync members with the
// same shard count as one (PlacementGroup::inSync).
//   - In a group's first member list, member i holds shard i. An OSD keeps its shard as long as the
//     OSD is in the target, `osds`, `joining`, `complete` or `away`. This is true even while the
//     OSD is down, so that it only has to catch up when it returns. The primary may hold any shard.
//   - An OSD that enters the target without a shard gets a shard that no other target OSD holds. If
//     a member outside the target holds that shard, the shard is copied to the new OSD. The old
//     holder stays in `osds` until step 2 removes it.
//   - If possible, a moving shard stays in its failure domain.
//   - Target OSDs hold distinct shards. Otherwise a shard could be missing although all target OSDs
//     are in sync. If a changed target has two holders of one shard, only one keeps the shard. A
//     holder in `osds` is preferred, then one in `complete`, then one in `away`. The other holder
//     starts over with a different shard. If both holders are in `osds`, the one that entered
//     `osds` first keeps the shard. The reason: the members from before the move do not exceed the
//     limit for each failure domain.
//
// Away (ClusterState.away): OSDs that left `osds` and have not been in sync since. These OSDs keep
// their data, even if the group has replaced them. When an away OSD returns, there are two cases:
//   - The OSD is in the target. It then needs only the changes that it missed.
//   - The OSD is not in the target. It is dropped from `away`. It deletes its data of the group
//     once the group has full redundancy and no damage (osd/service/salvager.h).
#pragma once

#include "mds/cluster/placement.h"
#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Starts the next epoch of `cluster`: updates the targets (mds/cluster/targets.h) and applies the
// rule to all groups. Before applying the rule, newEpoch() sets a group's `osds` to the target in
// these cases:
//   - The group has no members yet, and the target is full-width. The MDS waits for the full width
//     so that clients do not write to a group that lacks members.
//   - The group has no members because its data was declared lost, and the target has enough OSDs
//     for writes.
//   - The cluster has never allocated a chunk, and the target is full-width. There is no data to
//     copy, so each OSD of a new cluster gets its share of the groups at once, without joining.
void newEpoch(OpContext& ctx, ClusterState& cluster);

// Applies the rule to one group whose `osds` is not empty; the caller updates the epochs. `placed`
// is the group's entry in ClusterState.targets, and `away` is its entry in ClusterState.away.
// `rules` is the value of kCommandRules with which the command was logged.
void settle(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& placed,
            PlacementGroup& group, std::vector<OsdId>& away, uint16_t rules);

// Applies the rule to `next`, the new state of group `index` in `cluster`. An OSD that is in the
// group's current `osds` but not in `next.osds` counts as failed, and is added to `away`.
void settle(ClusterState& cluster, const Pool& pool, PgIndex index, PlacementGroup& next,
            uint16_t rules);

// The target of a group while rebalancing is paused. `placed` is the group's usual target.
std::vector<OsdId> pausedTarget(const ClusterMap& map, const Pool& pool,
                                const std::vector<OsdId>& placed, const PlacementGroup& group,
                                const std::vector<OsdId>& away);

// Marks an OSD up. If the MDS had marked the OSD out because of a long absence, also marks it in.
inline void comeUp(OsdEntry& osd) {
  osd.up = true;
  osd.in = osd.in || osd.autoOut;
  osd.autoOut = false;
}

}  // namespace cairn::mds::ops
