// Applies a mutation on every member of its group. Runs on the primary.
//
// Invariants
//  - A mutation succeeds only if it is durable on every member that is in sync at the time of the
//    reply. Before the primary reports success, the MDS must exclude each member that did not
//    confirm the mutation (Membership).
//  - A mutation's blocks are locked exclusively before the mutation is sent. They stay locked until
//    the mutation has the same outcome on all in-sync members. So members see the mutations of a
//    block in the primary's order, and a read returns only data that all in-sync members hold.
//  - If a mutation is known to have failed, no in-sync member keeps it. If the cause was a member's
//    full store, the members that had applied the mutation roll it back.
//  - While a mutation runs, this OSD may cease to be the primary or lose its lease. In that case
//    the mutation's outcome is unknown. The group is then not served until a primary has made the
//    group's members equal (Peering).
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

  // Requires:
  //  - This OSD is the primary of the group, and the group is active (Group::active).
  //  - The mutation's blocks are locked exclusively.
  //  - `at` comes from a call of MapState::check() that was made under that lock.
  // Errors:
  //  - kNoSpace: a member is full; nothing changed.
  //  - kStale: a chunk was removed.
  //  - kUnavailable or kStaleEpoch: the outcome is unknown; the mutation may be retried.
  //    kUnavailable is also returned if fewer members are in sync than the pool requires.
  Task<Result<ChunkVersion>> mutate(Placement at, GroupRef group, Mutation mutation);
  // Applies the mutation only to the local store, which holds `shard`. Requires: the mutation's
  // blocks are locked.
  Task<Result<void>> apply(Mutation mutation, Stamp stamp, uint8_t shard);
  // Applies the mutation on `member`, which holds `shard` and may be this OSD. Unlike mutate(),
  // does not exclude a member that fails; the caller must handle the failure. `mutation` must
  // outlive the call. If the member has a newer map than ours, send() fetches the newer map. It
  // then retries, provided that the member still holds `shard` in that map.
  Task<Result<void>> send(GroupRef group, OsdId member, uint8_t shard, const Mutation& mutation,
                          ChunkVersion number, ChunkVersion committed);
  // Waits until all earlier apply() calls for the group have ended. Store::changes() then includes
  // their mutations.
  Task<void> applied(GroupId group);
  // An in-memory log of each group's latest mutations, with the blocks that they changed.
  [[nodiscard]] const RecentChanges& recent() const { return recent_; }
  // Call when the group becomes active. In an erasure-coded group, makes recent() forget all
  // mutations from before this OSD became the primary. The log of those mutations may be
  // incomplete, because a mutation reaches only some shards.
  void activated(const Group& group);

 private:
  struct Outcome {
    OsdId member;
    Result<void> result;
    [[nodiscard]] bool foundNoRoom() const {
      return !result && result.error().code == Errc::kNoSpace;
    }
  };
  Task<Result<void>> toMember(GroupRef group, Holder member, const Mutation* mutation,
                              ChunkVersion number, ChunkVersion committed);
  Task<Result<void>> agree(const GroupRef& group, const Mutation& mutation, const Error& ours,
                           const std::vector<Outcome>& others);
  // Identifies the data that a write replaces.
  struct Overwritten {
    std::vector<uint32_t> crcs;
    ChunkVersion version;  // that every in-sync member has reached; 0 if unknown
  };
  Result<Overwritten> overwrittenBy(const GroupRef& group, const Mutation& mutation);
  Task<std::optional<Buffer>> fetchOverwritten(const GroupRef& group, const Mutation& write,
                                               const Overwritten& before,
                                               const std::vector<Outcome>& others);
  Task<Result<bool>> undoOverwrite(const GroupRef& group, const Mutation& write,
                                   const Overwritten& before, ChunkVersion number,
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
