// Applies a mutation on every member of its group. Runs on the primary.
//
// Invariants
//  - A mutation succeeds only if it is durable on every member that is in sync at the time of the
//    reply. A member that did not confirm it is excluded first (Membership).
//  - A mutation's blocks are locked exclusively before it is sent. They stay locked until it has
//    the same outcome on all in-sync members. So members see the mutations of a block in the
//    primary's order, and a read returns only data that all of them hold.
//  - No in-sync member keeps a failed mutation. If only some members had space for it, they roll it
//    back.
//  - If the primaryship or the lease ends during a mutation, the outcome is unknown. The group is
//    then not served until a primary has made its members equal (Peering).
#pragma once

#include <functional>
#include <vector>

#include "common/base/env.h"
#include "osd/service/chunk_table.h"
#include "osd/service/equalizer.h"
#include "osd/service/group_table.h"
#include "osd/service/map_state.h"
#include "osd/service/member_calls.h"
#include "osd/service/membership.h"
#include "osd/service/probe.h"
#include "osd/service/recent_changes.h"

namespace cairn::osd {

class Replicator {
 public:
  // The references must outlive this object. `onStoreError` is called when a mutation of the store
  // fails with kIo or kCorrupt.
  Replicator(Env& env, Store& store, MapState& map, GroupTable& groups, MapSource& source,
             MemberCalls& members, Membership& membership, Equalizer& equalizer,
             std::function<void(const Error&)> onStoreError);
  Replicator(const Replicator&) = delete;
  Replicator& operator=(const Replicator&) = delete;

  // Requires: we are the primary of an active group, the blocks are locked exclusively, and `at`
  // was checked under that lock. Errors:
  //  - kNoSpace: a member is full; nothing changed.
  //  - kStale: a chunk was removed.
  //  - kUnavailable: fewer members are in sync than the pool requires.
  //  - kUnavailable, kStaleEpoch: the outcome is unknown; the mutation may be retried.
  Task<Result<ChunkVersion>> mutate(Placement at, GroupRef group, Mutation mutation);
  // Applies the mutation only to the local store, which holds `shard`. Requires: the lock is held.
  Task<Result<void>> apply(Mutation mutation, Stamp stamp, uint8_t shard);
  // Applies the mutation on `member`, which holds `shard` and may be this OSD. The caller handles
  // the outcome. `mutation` outlives the call. If the member has a newer map, fetches that map and
  // retries, provided that the member still holds `shard`.
  Task<Result<void>> send(GroupRef group, OsdId member, uint8_t shard, const Mutation& mutation,
                          ChunkVersion number, ChunkVersion committed);
  // Waits for all earlier apply() calls of the group, so that the store's history includes them.
  Task<void> applied(GroupId group);
  [[nodiscard]] const RecentChanges& recent() const { return recent_; }
  // Call when the group becomes active. For an erasure-coded group, recent() then forgets the
  // changes of earlier primaryships, because its list of them may be incomplete.
  void activated(const Group& group);

 private:
  struct Outcome {
    OsdId member;
    Result<void> result;
  };
  Task<Result<void>> toMember(GroupRef group, Holder member, const Mutation* mutation,
                              ChunkVersion number, ChunkVersion committed);
  Task<Result<void>> agree(const GroupRef& group, const Mutation& mutation, const Error& ours,
                           const std::vector<Outcome>& others);
  Task<Result<void>> takeBack(const GroupRef& group, const Mutation& hole,
                              std::vector<Outcome> joining);
  [[nodiscard]] bool tooFew(const GroupRef& group, const Mutation& mutation) const;
  Task<Result<void>> settleJoiners(const GroupRef& group, const Mutation& mutation,
                                   const std::vector<Outcome>& sent);
  std::vector<OsdId> inSync(const GroupRef& group) const;
  [[nodiscard]] Buffer joined(const std::vector<Buffer>& parts) const;
  void noteStripes(const GroupRef& group, const Mutation& mutation, const Stamp& stamp);
  std::optional<Error> slotGone(const Mutation& mutation);
  [[nodiscard]] uint8_t ownShard(const GroupRef& group) const;

  Env& env_;
  Store& store_;
  MapState& map_;
  GroupTable& groups_;
  MapSource& source_;
  MemberCalls& members_;
  Membership& membership_;
  Equalizer& equalizer_;
  std::function<void(const Error&)> onStoreError_;
  RecentChanges recent_;
  // For each group, the tickets of the running apply() calls. A later call has a higher ticket.
  std::map<GroupId, std::set<uint64_t>> applying_;
  uint64_t nextTicket_ = 1;
  Pulse appliedOne_;
};

}  // namespace cairn::osd
