// Tracks chunks with lost blocks for as long as the loss lasts. `cairn fsck` lists these chunks,
// and the cluster's health report counts them.
//
// An OSD marks a chunk as a *suspect* if it cannot read one of its own blocks of the chunk. A
// primary also marks the chunk if no member has a valid copy of some block. Each suspect is then
// checked:
//   - The primary deep-scrubs the chunk. Blocks that it cannot repair are *lost*. The primary
//     repeats the scrub when the chunk changes. It also repeats the scrub when a member becomes
//     in-sync or a former member offers its data, because that OSD may have the lost blocks.
//   - Any other member only reads its own blocks again. Usually the primary has already repaired
//     these blocks. The member repeats the read when the chunk or the group's epoch changes.
//
// If the check confirms the damage, the OSD saves the suspect in its store. A new primary checks
// the suspects of all members. So the list survives restarts and changes of primary.
//
// One reactor thread. The constructor's arguments must outlive the object.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "osd/service/block_range.h"
#include "osd/service/chunk_table.h"
#include "osd/service/group_table.h"
#include "osd/service/member_calls.h"
#include "osd/service/throttle.h"

namespace cairn::osd {

class DamageList {
 public:
  DamageList(Env& env, Store& store, ChunkTable& chunks, const MapState& map,
             const GroupTable& groups, MemberCalls& members, Throttle& throttle);
  DamageList(const DamageList&) = delete;
  DamageList& operator=(const DamageList&) = delete;

  // Blocks that have no valid copy on any member and cannot be reconstructed.
  struct Lost {
    GroupId group;
    // At most kMaxRanges ranges. If there are more, the last range is extended to cover the rest.
    // That range then includes intact blocks too.
    std::vector<BlockRange> blocks;
  };
  static constexpr size_t kMaxRanges = 256;
  // The chunks with lost blocks, in the groups that this OSD *leads* (is the primary of).
  [[nodiscard]] const std::map<ChunkId, Lost>& lost() const { return lost_; }
  // Up to `limit` groups that may have lost blocks:
  //   - The groups that this OSD leads and that have suspects.
  //   - The groups for which this OSD has saved suspects in its store. They are included because a
  //     new primary does not know these suspects yet. Once this OSD has a cluster map, such a group
  //     is returned only if this OSD is in sync or in PlacementGroup::complete.
  [[nodiscard]] std::set<GroupId> damagedGroups(size_t limit) const;
  // The group's suspects whose ids are greater than `after`, ascending. This OSD need not lead the
  // group.
  [[nodiscard]] std::vector<ChunkId> suspects(GroupId group, ChunkId after, size_t limit) const;
  // True if all in-sync members have listed their suspects, and no chunk of the group is a suspect.
  // Requires: this OSD leads the group.
  [[nodiscard]] bool isIntact(const GroupRef& group) const;

  // Makes the chunk a suspect. Call it in either of these cases:
  //   - Some of `blocks` are unreadable on this OSD.
  //   - This OSD is the primary, and some of `blocks` have no valid copy on any member.
  void suspect(GroupId group, ChunkId chunk, BlockRange blocks);
  // Makes the chunk a suspect, and saves the suspect in the store. Call if a repair has failed for
  // lack of disk space.
  void repairLater(GroupId group, ChunkId chunk);
  // Reports that the chunk was written, zeroed or removed.
  void changed(ChunkId chunk);
  // Schedules another check of the group's suspects.
  void checkAgain(GroupId group);
  // Call when a client reports damage on another member. If this OSD leads the group, it asks the
  // members for their suspects in its next round.
  void askAgain(GroupId group);
  // Records the result of the primary's check of the whole chunk. `lost` lists the blocks that the
  // check found to be lost. Returns true if the call adds the chunk to lost().
  bool looked(GroupId group, ChunkId chunk, std::vector<BlockRange> lost);
  // Takes the chunk off the suspects and off lost().
  void forget(ChunkId chunk);

  // Deep-scrubs a chunk and reports the result with looked().
  using Look = std::function<Task<Result<void>>(GroupRef, ChunkId)>;
  // Runs until stop().
  Task<void> run(Look look);
  void stop();

 private:
  struct Suspect {
    GroupId group;
    bool kept = false;  // true if the suspect is to be saved in the store
    bool due = true;    // true if the chunk needs a check
    TimePoint notBefore{};
  };
  [[nodiscard]] bool hasAsked(const GroupRef& group, MapEpoch epoch) const;
  Task<Result<void>> askMembers(GroupRef group);
  Task<Result<void>> lookAt(ChunkId chunk, GroupId group, const Look& look);
  void keep(ChunkId chunk);
  [[nodiscard]] std::string toKeep() const;
  Task<void> record();

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  const MapState& map_;
  const GroupTable& groups_;
  MemberCalls& members_;
  Throttle& throttle_;
  std::map<ChunkId, Suspect> suspects_;
  std::map<ChunkId, Lost> lost_;
  // The state of a group when its members were last asked for their suspects. The members are asked
  // again when the group has another epoch or another Group object. (This OSD makes a new Group
  // object each time it becomes the group's primary.)
  struct Asked {
    std::weak_ptr<Group> group;
    MapEpoch epoch;  // of the group
  };
  std::map<GroupId, Asked> asked_;
  std::set<GroupId> reported_;  // see askAgain()
  // True if the list of suspects saved in the store (Store::keepNote) is out of date.
  bool unrecorded_ = false;
  TimePoint recordAt_{};  // earliest time to save that list again
  bool stopped_ = false;
  Event work_;
};

}  // namespace cairn::osd
