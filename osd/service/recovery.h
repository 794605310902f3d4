// Brings joiners up to date in the groups of which this OSD is the primary. A joiner is a member
// that is new, or was away, or failed to apply a mutation. After this OSD has left a group,
// Recovery also frees the group's local data. But the data stays while the group's primary may need
// it (salvager.h).
//
// A group's changes are numbered. Each member stores a *committed number*: each change up to that
// number had the same outcome on all in-sync members. The primary recovers a joiner in four steps:
//  1. It starts to send the joiner every new mutation.
//  2. It builds the joiner's *backlog*: the chunks that changed, on either OSD, after the joiner's
//     committed number. For recent changes, it lists only the changed blocks (recent_changes.h).
//  3. It brings the listed data up to date in the joiner's copy or shard.
//  4. It tells the MDS that the joiner is in sync.
//
// Step 2 reads the group's *history* in the primary's store and in the joiner's store. A history
// has one entry for each chunk: the chunk's last change. A store may forget (*trim*) the entry of a
// chunk that was removed some time ago. It keeps all other entries. The joiner may have missed a
// removal whose entry is already trimmed. If that is possible, the primary checks every chunk of
// the joiner. A chunk that does not exist in the group is removed from the joiner.
// In an erasure-coded pool, step 2 also reads the histories of other in-sync members
// (MemberCalls::sources).
//
// The groups closest to losing data have priority. But two other kinds of work still get a small
// share of the time:
//  - moving a group to other OSDs while the group has full redundancy;
//  - retrying a joiner whose recovery keeps failing.
//
// Moving a group must not use up the disk space that clients need. So a joiner that is low on space
// refuses the data of such a move (checkRoom()). The primary then waits until the joiner has space
// again.
//
// One reactor thread.
#pragma once

#include <functional>
#include <set>

#include "common/base/env.h"
#include "osd/service/erasure/slot_sweeper.h"
#include "osd/service/group_table.h"
#include "osd/service/membership.h"
#include "osd/service/replicator.h"
#include "osd/service/salvager.h"
#include "osd/service/sharer.h"

namespace cairn::osd {

class Recovery {
 public:
  // The references must outlive this object.
  Recovery(Env& env, Store& store, ChunkTable& chunks, MapState& map, GroupTable& groups,
           MemberCalls& members, Peers& peers, Membership& membership, Replicator& replicator,
           Sharer& sharer, Salvager& salvager, const StagedSlots& slots, SlotSweeper& sweeper,
           std::function<void(const Error&)> onStoreError);
  Recovery(const Recovery&) = delete;
  Recovery& operator=(const Recovery&) = delete;

  // Runs until stop(), then waits for its tasks.
  Task<void> run();
  void stop();
  // Call when the map or a group has changed.
  void wake() { work_.set(); }

  // Sets only the fields `chunksLeft` and `bytesLeft` of the result.
  [[nodiscard]] RecoveryProgress progress();
  // The groups that this OSD has left, but whose primary may still need this OSD's old data.
  [[nodiscard]] std::set<GroupId> kept() const;
  // True while the local data of the group is being removed and must not be used. `stored` is a
  // *store id*: the id of a group or chunk, combined with the shard number (erasure/shard_ids.h).
  [[nodiscard]] bool dropping(GroupId stored) const { return dropping_.contains(stored); }
  // If a mutation from the primary carries no committed number, call this before applying the
  // mutation. Errors: kNoSpace if the group is moving to this OSD, and the move has to wait for
  // free space.
  [[nodiscard]] Result<void> checkRoom(GroupId group, const Mutation& mutation) const;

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
  Task<void> probeMembers(GroupId group);
  Task<Result<void>> list(const GroupRef& group, const JoinerRef& joiner);
  Task<Result<std::vector<Changed>>> changesOf(GroupRef group, OsdId member, Changed from);
  Task<Result<void>> finish(const GroupRef& group, const JoinerRef& joiner);
  Task<Result<void>> forgotten(const GroupRef& group, Joiner& joiner, ChunkVersion known,
                               std::vector<Changed>& has);
  Task<Result<void>> work(GroupRef group, JoinerRef joiner);
  Task<Result<void>> bring(const GroupRef& group, const JoinerRef& joiner, ChunkId chunk,
                           BlockSet blocks);
  Task<Result<void>> askForRoom(const GroupRef& group, const JoinerRef& joiner);
  Task<Result<void>> passRemovals(const GroupRef& group, const JoinerRef& joiner);
  [[nodiscard]] bool isMovingHere(GroupId group) const;
  [[nodiscard]] bool isFirstMove(GroupId group) const;
  Task<void> tidyOnce();
  Task<void> tidy();
  [[nodiscard]] bool hasLeft(const PlacementGroup& lists, GroupId stored) const;
  [[nodiscard]] bool hasFullRedundancy(const PlacementGroup& lists, GroupId stored) const;
  Task<void> offerOrDrop(GroupId stored, std::set<OsdId>& silent);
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
  Salvager& salvager_;
  const StagedSlots& slots_;
  SlotSweeper& sweeper_;
  const std::function<void(const Error&)> onStoreError_;
  std::map<JoinerRef, GroupId> running_;
  std::set<GroupId> dropping_;
  // A *staged chunk* holds the slots for changes of stripes. This map has an entry for each staged
  // chunk, by store id: the chunk's version, and the time when we first saw that version.
  std::map<ChunkId, std::pair<ChunkVersion, TimePoint>> staged_;
  std::set<GroupId> declined_;         // by store id: groups whose primary last reported no damage
  std::map<GroupId, TimePoint> left_;  // by store id: when we saw that we had left the group
  // For each group with full redundancy, by store id: the group's committed number, and the time
  // when we read that number. After a delay, the removals up to that number are trimmed.
  std::map<GroupId, std::pair<ChunkVersion, TimePoint>> settled_;
  bool stopped_ = false, tidying_ = false;
  TimePoint tidied_{};
  Event work_, stop_;
  TaskScope scope_;
};

}  // namespace cairn::osd
