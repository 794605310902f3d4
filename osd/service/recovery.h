// Brings joiners up to date in the groups of which this OSD is the primary. A joiner is a member
// that was away, is new, or failed a mutation. Also frees the local data of groups that this OSD
// has left.
//
// A group's changes are numbered. Each member stores a *committed number*: the in-sync members
// agreed on all changes up to it. The primary recovers a joiner in four steps:
//  1. It starts to send the joiner every new mutation.
//  2. It builds the joiner's *backlog*: the chunks that changed, on either OSD, after the joiner's
//     committed number. For recent changes, it lists only the changed blocks (recent_changes.h).
//  3. It brings the listed data up to date in the joiner's copy or shard.
//  4. It tells the MDS that the joiner is in sync.
//
// Step 2 reads the group's *history* in both stores. A history lists the last change of each chunk.
// If that change is an old removal, the store may forget (*trim*) the entry; it keeps all others.
// If the joiner may have missed a trimmed removal, the primary checks all the joiner's chunks, and
// removes those that the group does not have.
//
// The groups closest to losing data have priority. But two other kinds of work still get a small
// share: moving a group with full redundancy to other OSDs, and retrying a joiner that keeps
// failing. One reactor thread.
#pragma once

#include <functional>
#include <set>

#include "common/base/env.h"
#include "osd/service/erasure/slot_sweeper.h"
#include "osd/service/group_table.h"
#include "osd/service/membership.h"
#include "osd/service/replicator.h"
#include "osd/service/sharer.h"

namespace cairn::osd {

class Recovery {
 public:
  // The references must outlive this object.
  Recovery(Env& env, Store& store, ChunkTable& chunks, MapState& map, GroupTable& groups,
           MemberCalls& members, Peers& peers, Membership& membership, Replicator& replicator,
           Sharer& sharer, const StagedSlots& slots, SlotSweeper& sweeper,
           std::function<void(const Error&)> onStoreError);
  Recovery(const Recovery&) = delete;
  Recovery& operator=(const Recovery&) = delete;

  // Runs until stop(), then waits for its tasks.
  Task<void> run();
  void stop();
  // Call when the map or a group has changed.
  void wake() { work_.set(); }

  [[nodiscard]] RecoveryProgress progress();
  // True while the local data of the group is being removed and must not be used. `stored` is a
  // *store id*: the id of a group or chunk, combined with the shard number (erasure/shard_ids.h).
  [[nodiscard]] bool dropping(GroupId stored) const { return dropping_.contains(stored); }

 private:
  using JoinerRef = std::shared_ptr<Joiner>;
  struct Case {
    GroupRef group;
    JoinerRef joiner;
    size_t spare;  // how many more members may fail without data loss; see MapState::spare()
  };
  std::vector<Case> waiting();
  void begin();
  Task<void> bringUp(GroupRef group, JoinerRef joiner);
  Task<Result<void>> attempt(const GroupRef& group, const JoinerRef& joiner);
  Task<Result<void>> list(const GroupRef& group, const JoinerRef& joiner);
  Task<Result<std::vector<Changed>>> changesOf(GroupRef group, OsdId member, Changed from);
  Task<Result<void>> finish(const GroupRef& group, const JoinerRef& joiner);
  Task<Result<void>> forgotten(const GroupRef& group, Joiner& joiner, ChunkVersion known,
                               std::vector<Changed>& has);
  Task<Result<void>> work(GroupRef group, JoinerRef joiner);
  Task<void> tidyOnce();
  Task<void> tidy();
  Result<void> forgetRemovals(GroupId id);
  Task<void> dropIfLeft(GroupId stored);
  Task<Result<void>> drop(GroupId stored);
  Task<void> tidyStaged();
  Task<void> dropStaged(ChunkId stored, GroupId group);

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  MapState& map_;
  GroupTable& groups_;
  MemberCalls& members_;
  Peers& peers_;
  Membership& membership_;
  Replicator& replicator_;
  Sharer& sharer_;
  const StagedSlots& slots_;
  SlotSweeper& sweeper_;
  const std::function<void(const Error&)> onStoreError_;
  std::map<JoinerRef, GroupId> running_;
  std::set<GroupId> dropping_;
  // The staged chunks, which hold the slots of stripe changes. Maps the store id of each to its
  // version, and to the time when that version was first seen.
  std::map<ChunkId, std::pair<ChunkVersion, TimePoint>> staged_;
  std::map<GroupId, TimePoint> left_;  // by store id: when we saw that we had left the group
  // By store id: the committed number of a group with full redundancy, and when we read it. After a
  // delay, the removals up to that number are trimmed.
  std::map<GroupId, std::pair<ChunkVersion, TimePoint>> settled_;
  uint64_t bytesDone_ = 0;
  bool stopped_ = false, tidying_ = false;
  TimePoint tidied_{};
  Event work_, stop_;
  TaskScope scope_;
};

}  // namespace cairn::osd
