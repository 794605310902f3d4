// Maintains the membership of placement groups: in-sync members, joining members and their shards.
//
// A group's *target* is the list of OSDs that the group should be on (mds/cluster/targets.h). A
// *full-width* target has Pool::width() OSDs. The group's member list, `osds`, holds the in-sync
// members; `joining` is a separate list. The rule, for a group that has a member list:
//   1. An OSD that is down leaves `osds`. If all OSDs in `osds` are down, the list stays as it is,
//      because other OSDs may lack acknowledged writes. Only a `complete` OSD (see below) can then
//      take over.
//   2. Once a full-width target is entirely in `osds`, `osds` becomes the target, in its order:
//      surplus members leave, and the target's first OSD is the primary again. With fewer failure
//      domains than copies, the target is not full-width, so this step removes no member.
//   3. Each target OSD that is up and not in `osds` is `joining`.
// Any change of `osds`, `joining`, `complete` or a member's shard sets the group's epoch to the
// map's epoch. The rule changes no other field of the group.
//
// While rebalancing is paused, a group's target is its in-sync members (pausedTarget). If these are
// too few, the group's `away` OSDs are added, except those marked out. Any remaining places go to
// OSDs of the usual target whose failure domain the group does not use yet. So a group that has all
// its copies or shards in sync does not move, and a short absence of an OSD moves no data. An OSD
// that was joining only to rebalance leaves the group and deletes the data that it received. An
// interrupted move therefore restarts from the beginning. Keeping that OSD would be costly: the
// primary would have to send it every write during the pause, or compare all its data afterwards.
//
// An OSD enters `osds` when the group gets its first member list, or when the primary reports it as
// synced (group_report.cc). So every OSD in `osds` holds every acknowledged write, or its shard of
// that write.
//
// `complete`. Suppose three OSDs of a group lose power together and are marked down one by one.
// Only the last one stays in `osds`. Without `complete`, the group would depend on that OSD: it
// could not use the copies on the other two, even if they lacked nothing. But a group with fewer
// than minSize members in sync acknowledges no mutation (PoolInfo.minSize). So if an in-sync member
// goes down and fewer than minSize remain, the OSD that went down still holds all acknowledged
// mutations. `complete` lists such OSDs until minSize members are in sync again.
//   - If fewer than Pool::needed() in-sync members are up, the group cannot be read: no copy, or
//     too few shards, can be reached. Such a group is not served, so its data cannot change. Its
//     `complete` OSDs return to `osds` once they are up.
//   - A member that the primary's report removes lacks a mutation, so it is never `complete`.
//   - In a replicated pool, the returning OSDs replace the members that are down. In an
//     erasure-coded pool they are added to the members that are still up. In an erasure-coded pool,
//     a `complete` OSD may lack a mutation that was started but not acknowledged. So before the
//     primary finishes that mutation, it sends a report that removes the OSD from `complete`.
//
// Shards. In an erasure-coded pool members are not interchangeable, and only distinct shards count
// as in sync (PlacementGroup::inSync).
//   - In a group's first member list, member i holds shard i. An OSD, even one that is down, keeps
//     its shard while it is in the target, `osds`, `joining`, `complete` or `away`. So it only has
//     to catch up when it returns. The primary may hold any shard.
//   - An OSD that enters the target gets a shard that no other target OSD holds. If a member
//     outside the target holds that shard, the shard is copied to the new OSD. The old holder stays
//     in `osds` until rule 2 removes it.
//   - Target OSDs hold distinct shards; otherwise the whole target could be in sync with a shard
//     missing. If a changed target has two holders of one shard, only one keeps the shard. The
//     order of preference is: in `osds`, in `complete`, in `away`, the rest. The other holder
//     starts over with a different shard.
//
// Away (ClusterState.away): OSDs that left `osds` and have not been in sync since. They keep their
// data, so they only have to catch up when they return, even if the group has replaced them. An OSD
// that is up but neither in `osds` nor in `joining` is dropped from `away`, because it will delete
// its data later (osd/service/recovery.cc).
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
// group's target, and `away` is the group's entry in ClusterState.away.
void settle(const ClusterMap& map, const Pool& pool, const std::vector<OsdId>& placed,
            PlacementGroup& group, std::vector<OsdId>& away);

// Applies the rule to `next`, the new state of group `index` in `cluster`. OSDs that are in the
// group's current `osds` but not in `next.osds` have failed, and are recorded as away.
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
