// Maintains the membership of placement groups: in-sync members, joining members and their shards.
//
// A group's *target* is the list of OSDs that the group should be on (mds/cluster/targets.h). A
// *full-width* target has one OSD for each of the pool's copies or shards (Pool::width()). The
// group's member list, `osds`, holds the in-sync members; `joining` is a separate list. Below, "the
// rule" means these three steps, which apply to every group whose `osds` is not empty:
//   1. An OSD that is down leaves `osds`. Exception: if all OSDs in `osds` are down, the list stays
//      as it is, because other OSDs may lack acknowledged writes. Only an OSD from `complete` (see
//      below) can then replace them.
//   2. If the target is full-width and all its OSDs are in `osds`, then `osds` is set to the
//      target. So surplus members leave, and the target's first OSD becomes the primary. With too
//      few failure domains the target is not full-width, so this step removes no member.
//   3. Each target OSD that is up and not in `osds` is `joining`.
// Any change of `osds`, `joining`, `complete` or a member's shard sets the group's epoch to the
// map's epoch. The rule changes no other field of the group.
//
// While rebalancing is paused, the rule uses another target (pausedTarget). That target has up to
// Pool::width() OSDs, taken from these sources in this order:
//   - the in-sync members, so that a group with all its copies or shards in sync does not move;
//   - the `away` OSDs (see below) that are not marked out, so that a short absence moves no data;
//   - the OSDs of the usual target whose failure domain the group does not use yet.
// An OSD that was joining only to rebalance is not in the paused target. So it leaves `joining` as
// the pause begins. That OSD deletes the data that it received, and starts over after the pause.
// Keeping it would be costly: the primary would have to send it every write during the pause, or
// compare all its data afterwards.
//
// An OSD enters `osds` when the group gets its first member list, when the primary reports it as
// synced (group_report.cc), or when it returns from `complete`. So every OSD in `osds` holds every
// acknowledged write, or its shard of that write. (For a store that was replaced by an older copy,
// see osd_register.cc.)
//
// `complete` lists OSDs that have left `osds` but still hold all acknowledged mutations. A group
// with fewer than PoolInfo.minSize members in sync acknowledges no mutation. So if a member goes
// down and fewer than minSize remain, that member misses nothing and enters `complete`. The list is
// cleared when minSize members are in sync again.
// Example: three OSDs lose power together and are marked down one by one. Only the last one stays
// in `osds`. Without `complete`, the group would have to wait for that OSD, even if another one
// returned first and lacked nothing.
// Further rules for `complete`:
//   - A read needs Pool::needed() members: one copy, or four shards of a 4+2 code. While too few
//     in-sync members are up for a read, the group is not served, so its data cannot change. In
//     that state, every `complete` OSD that is up returns to `osds`.
//   - If the primary reports a member as failed, that member lacks a mutation. So it leaves `osds`
//     without entering `complete`.
//   - In a replicated pool, returning `complete` OSDs replace the members that are down. In an
//     erasure-coded pool they are added to the members that are still up.
//   - In an erasure-coded pool, a `complete` OSD may lack a mutation that an earlier primary staged
//     but never acknowledged. So before the new primary applies that mutation, it sends a report
//     that removes the OSD from `complete`.
//
// Shards. In an erasure-coded pool members are not interchangeable, and only distinct shards count
// as in sync (PlacementGroup::inSync).
//   - In a group's first member list, member i holds shard i. An OSD, even one that is down, keeps
//     its shard while it is in the target, `osds`, `joining`, `complete` or `away`. So it only has
//     to catch up when it returns. The primary may hold any shard.
//   - An OSD that enters the target without a shard gets one that no other target OSD holds. If a
//     member outside the target holds that shard, the shard is copied to the new OSD. The old
//     holder stays in `osds` until step 2 removes it.
//   - Target OSDs hold distinct shards. Otherwise a shard could be missing although all target OSDs
//     are in sync. If a changed target has two holders of one shard, only one keeps the shard. The
//     order of preference is: in `osds`, in `complete`, in `away`, the rest. The other holder
//     starts over with a different shard.
//
// Away (ClusterState.away): OSDs that left `osds` and have not been in sync since. They keep their
// data, even if the group has replaced them. An away OSD that returns and is in the target only has
// to catch up. If it is not in the target, it is dropped from `away`. It then deletes its data of
// the group (osd/service/recovery.cc).
#pragma once

#include "mds/cluster/placement.h"
#include "mds/state/state.h"

namespace cairn::mds::ops {

// Starts the next epoch of `cluster`: updates the targets (mds/cluster/targets.h) and applies the
// rule to all groups. Before applying the rule, it sets a group's `osds` to the target in these
// cases:
//   - The group has no members yet, and the target is full-width. Waiting for the full width keeps
//     clients from writing to a partial group.
//   - The group has no members because its data was declared lost, and the target has enough OSDs
//     for writes.
//   - The cluster has never allocated a chunk, and the target is full-width. So each OSD of a new
//     cluster gets its share of the groups at once.
void newEpoch(ClusterState& cluster, const Counters& counters);

// Applies the rule to one group whose `osds` is not empty; the caller updates the epochs. `placed`
// is the group's entry in ClusterState.targets, and `away` is its entry in ClusterState.away.
void settle(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& placed,
            PlacementGroup& group, std::vector<OsdId>& away);

// Applies the rule to `next`, the new state of group `index` in `cluster`. An OSD that is in the
// group's current `osds` but not in `next.osds` counts as failed, and is added to `away`.
void settle(ClusterState& cluster, const Pool& pool, PgIndex index, PlacementGroup& next);

// The target of a group while rebalancing is paused. `placed` is the group's usual target.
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
