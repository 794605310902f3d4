// Finds and repairs damage before clients need the data. Scrubs the groups that this OSD leads (is
// the primary of), one chunk at a time.
//
//  - Light: checks that all members have the same chunks, versions and block counts. Chunks that
//    differ get a deep scrub.
//  - Deep: reads, verifies and compares every block of every member. The primary's damaged blocks
//    are fetched from a member, and members are made equal to the primary. If intact copies differ,
//    a vote decides (copy_vote.h).
//
// Equal copies may have different block counts, if one member stores zeros or reserves space where
// another has a hole. The first light scrub that finds such a chunk gives it a deep scrub. Later
// light scrubs skip the chunk until it changes. The list of these chunks is kept in memory only,
// and its size is limited (ScrubOptions::remembered).
//
// A group is due when the interval since its last scrub has passed, or on request. The times of
// requests and scrubs are kept in the store, so scrubbing resumes after a restart. Each OSD keeps
// its own times, so a new primary does not know when its predecessor scrubbed. The throttle for
// background work limits the speed of scrubbing. One reactor thread.
#pragma once

#include <functional>
#include <map>

#include "common/base/env.h"
#include "osd/service/damage_list.h"
#include "osd/service/group_table.h"
#include "osd/service/mds_link.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

struct ScrubOptions {
  Duration light = 24h, deep = 7 * 24h;  // intervals between scrubs; 0: only on request
  // How many chunks are remembered as equal despite different block counts. Any further such chunks
  // are compared at every scrub.
  size_t remembered = 65536;
};

class Scrubber {
 public:
  // The references must outlive this object.
  Scrubber(Env& env, ScrubOptions options, Store& store, MapState& map, GroupTable& groups,
           MemberCalls& members, DamageList& damage);
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  // Requests a scrub of every group that this OSD leads, including groups that it takes over later.
  Result<void> request(bool deep);

  // Runs until stop().
  Task<void> run();
  void stop();

  [[nodiscard]] ScrubProgress progress();
  // Deep-scrubs one chunk of a group that we lead, and reports lost blocks to the damage list.
  Task<Result<void>> look(GroupRef group, ChunkId chunk);

 private:
  // Unix time in nanoseconds; 0: never.
  struct Times {
    WallNs light = 0, deep = 0;
  };
  void heedClock();
  Times times(GroupId group);
  // The kind of scrub that a group is due for.
  enum class Due : uint8_t { kNothing, kLight, kDeep };
  Due due(GroupId group);
  GroupRef next(Due& what);
  Task<Result<void>> scrub(GroupRef group, bool deep);
  Task<Result<std::map<ChunkId, ChunkCopy>>> copiesOf(GroupRef group, OsdId member, bool sizes);
  Task<Result<std::map<ChunkId, ChunkCopies>>> listAll(GroupRef group, std::vector<OsdId> members,
                                                       bool sizes);
  [[nodiscard]] bool wereEqual(GroupId group, ChunkId chunk) const;
  void noteEqual(GroupId group, ChunkId chunk, const ChunkCopies& copies);
  void forgetChanged(GroupId group, const std::map<ChunkId, ChunkCopies>& all);
  void note(GroupId group, ChunkId chunk, uint64_t mended, std::vector<BlockRange> lost);
  [[nodiscard]] WallNs now() const;

  Env& env_;
  const ScrubOptions options_;
  Store& store_;
  MapState& map_;
  GroupTable& groups_;
  MemberCalls& members_;
  DamageList& damage_;
  Times asked_;
  std::map<GroupId, Times> known_;
  std::map<GroupId, TimePoint> failed_;  // when each group's scrub last failed
  // Chunks whose copies were found equal although their block counts differ. The value is each
  // member's version and block count at that time.
  std::map<GroupId, std::map<ChunkId, ChunkCopies>> equal_;
  AsyncMutex looking_;  // one chunk at a time, across all callers
  uint64_t found_ = 0, repaired_ = 0;
  bool stopped_ = false;
  Event work_;
};

}  // namespace cairn::osd
