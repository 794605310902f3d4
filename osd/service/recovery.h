// Brings the members that are joining our groups up to date: those that were away, those that are
// new, those that failed in a mutation. And gives back what a group left here that moved away.
//
// A joiner is sent every new mutation from when its recovery begins; then what it may lack is
// listed once: all that changed, here or there, behind the number up to which it knows all to be
// committed; of what changed lately, only the blocks that did (recent_changes.h). (The store's
// history of a group is never cut off but for removals: if it was cut behind what the joiner has,
// it is asked for all its chunks, and those that are nowhere else go.) Each is made equal; when
// nothing is left, the MDS is told and counts it as in sync.
//
// Groups that are nearest to losing data come first, always; moves, and what keeps failing, get a
// small share beside them. One reactor thread.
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
  // All outlive it.
  Recovery(Env& env, Store& store, ChunkTable& chunks, MapState& map, GroupTable& groups,
           MemberCalls& members, Peers& peers, Membership& membership, Replicator& replicator,
           Sharer& sharer, const StagedSlots& slots, SlotSweeper& sweeper,
           std::function<void(const Error&)> onStoreError);
  Recovery(const Recovery&) = delete;
  Recovery& operator=(const Recovery&) = delete;

  // Until stop(); ends when all that it began has ended.
  Task<void> run();
  void stop();
  // The map or a group changed.
  void wake() { work_.set(); }

  [[nodiscard]] RecoveryProgress progress();
  // What is left of the group, by its name in the store, is being removed: nobody may rely on it.
  [[nodiscard]] bool dropping(GroupId stored) const { return dropping_.contains(stored); }

 private:
  using JoinerRef = std::shared_ptr<Joiner>;
  struct Case {
    GroupRef group;
    JoinerRef joiner;
    size_t spare;  // MapState::spare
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
  // Staged chunks, by their names in the store, that were not changed since.
  std::map<ChunkId, std::pair<ChunkVersion, TimePoint>> staged_;
  std::map<GroupId, TimePoint> left_;  // since when a group (in the store) is not ours any more
  // What was committed in a group (in the store) that was whole, and when.
  std::map<GroupId, std::pair<ChunkVersion, TimePoint>> settled_;
  uint64_t bytesDone_ = 0;
  bool stopped_ = false, tidying_ = false;
  TimePoint tidied_{};
  Event work_, stop_;
  TaskScope scope_;
};

}  // namespace cairn::osd
