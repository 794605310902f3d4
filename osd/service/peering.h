// Prepares a group for serving. The primary waits until no other OSD can serve the group. It then
// makes all in-sync members equal, because a failed primary's last mutations may have reached only
// some of them.
//
// All members already have every acknowledged mutation. For other mutations this OSD's state wins;
// either outcome is correct if all members agree.
//
// Each member, including this one, finishes its mutations in flight before it lists its changes.
//
// Little data is compared. Let C be the greatest committed number of any member. Two members can
// differ in a chunk only if its version on one of them is above C. For recent changes even the
// blocks are known (recent_changes.h). PacificA (Lin, Yang, Zhang, Zhou, Microsoft Research 2008)
// calls this reconciliation.
//
// One reactor thread.
#pragma once

#include "common/base/env.h"
#include "osd/service/group_table.h"
#include "osd/service/membership.h"
#include "osd/service/replicator.h"

namespace cairn::osd {

class Peering {
 public:
  // The references must outlive this object.
  Peering(Env& env, Store& store, MapState& map, GroupTable& groups, MapSource& source,
          MemberCalls& members, Membership& membership, Replicator& replicator,
          std::function<void(const Error&)> onStoreError);
  Peering(const Peering&) = delete;
  Peering& operator=(const Peering&) = delete;

  // Runs until the group is active or the primaryship ends. Excludes members that do not reply.
  Task<void> activate(GroupRef group);

 private:
  Task<Result<void>> attempt(const GroupRef& group);
  Task<Result<MemberChanges>> changesOf(GroupRef group, OsdId member, ChunkVersion after);

  Env& env_;
  Store& store_;
  MapState& map_;
  GroupTable& groups_;
  MapSource& source_;
  MemberCalls& members_;
  Membership& membership_;
  Replicator& replicator_;
  std::function<void(const Error&)> onStoreError_;
  Semaphore groupsAtOnce_;
};

// The local store's changes after `after`. `group` is the id in the store. The returned chunk ids
// are those used on the wire (erasure/shard_ids.h).
Result<std::vector<Changed>> changesHere(Store& store, GroupId group, ChunkVersion after);

}  // namespace cairn::osd
