// Prepares a group for serving. The primary waits until no other OSD can serve the group. The
// primary then makes all in-sync members equal. The members can differ if the previous primary
// failed before its last mutations had reached every member.
//
// All in-sync members already have every acknowledged mutation. An unacknowledged mutation may be
// kept or undone, provided that it has the same outcome on all members. In a replicated pool, the
// new primary's copy decides the outcome. For an erasure-coded pool, see erasure/stripe_resolver.h.
//
// A group numbers its mutations, and a chunk's *version* is the greatest number of any mutation of
// that chunk. Each member stores a *committed number*: each mutation up to that number is durable
// on all in-sync members, or has failed on all of them. Let C be the greatest committed number of
// any member.
//
// To find the differences, each member, including the primary, finishes its mutations in flight and
// then lists its changes. If a chunk's version is at most C on two members, the chunk cannot differ
// between these members. So a chunk is compared only if its version is above C on some member. If a
// chunk's changes are recent, only the changed blocks are compared (recent_changes.h). PacificA
// (Lin, Yang, Zhang, Zhou, Microsoft Research 2008) calls this procedure *reconciliation*.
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

  // Runs until Group::active is set, or this OSD stops being the group's primary. Asks the MDS to
  // exclude the members that do not reply.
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

// Returns the local store's changes with a version above `after`. In an erasure-coded pool, the
// store's group ids and chunk ids also contain the shard's number (erasure/shard_ids.h). `group`
// must contain the shard's number: use inStore(). The returned chunk ids do not contain it.
Result<std::vector<Changed>> changesHere(Store& store, GroupId group, ChunkVersion after);

}  // namespace cairn::osd
