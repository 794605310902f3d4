// Brings the joiners of our groups up to date: members that were away, are new, or failed a
// mutation. Also frees the local data of groups that have moved away.
//
// From the start of its recovery, a joiner receives every new mutation. Its backlog is then built
// once. The backlog holds all chunks that changed, here or on the joiner, after the joiner's
// committed number. For recent changes it holds only the changed blocks (recent_changes.h). Only
// removals are ever trimmed from the history. If the joiner may have missed trimmed removals, all
// its chunks are listed, and those that exist nowhere else are removed. When the whole backlog has
// been made equal, the MDS is told to count the joiner as in sync.
//
// The groups closest to losing data always come first. A small share of the recovery work goes to
// groups that are only being moved, and to joiners that keep failing. One reactor thread.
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
  // True while the local data of the group (by its store id) is being removed and must not be used.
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
  // For each staged chunk, by store id: its version, and when that version was first seen.
  std::map<ChunkId, std::pair<ChunkVersion, TimePoint>> staged_;
  std::map<GroupId, TimePoint> left_;  // by store id: when we saw that we had left the group
  // For each group, by store id: a committed number that we saw while the group had full
  // redundancy, and the time when we saw it.
  std::map<GroupId, std::pair<ChunkVersion, TimePoint>> settled_;
  uint64_t bytesDone_ = 0;
  bool stopped_ = false, tidying_ = false;
  TimePoint tidied_{};
  Event work_, stop_;
  TaskScope scope_;
};

}  // namespace cairn::osd
