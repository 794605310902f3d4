// Looks for what has gone bad before somebody needs it, and mends it: for the groups that this OSD
// leads, one chunk after the other.
//
//   light   every member has the same chunks with the same versions and as many blocks; those that
//           differ are looked at as in a deep one
//   deep    every block of every member is read, verified and compared; the primary's damaged
//           blocks are fetched from a member, and members are made equal to it. Where intact copies
//           differ they vote (copy_vote.h)
//
// Members may hold different numbers of blocks and yet the same: one stores zeros or keeps space
// reserved where another one has a hole. Such a chunk is compared once, and again when it has
// changed.
//
// A group is due when an interval has passed since it was scrubbed, or when somebody asked. That,
// and when it was done, is kept in the store, so that a restart goes on where it was; a new primary
// knows only of its own scrubs. One chunk at a time, under the throttle. One reactor thread.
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
  Duration light = 24h, deep = 7 * 24h;  // 0: only when asked
  // Chunks of which it is remembered that they are equal although the members hold different
  // numbers of blocks. The others are compared at each scrub.
  size_t remembered = 65536;
};

class Scrubber {
 public:
  // All outlive it.
  Scrubber(Env& env, ScrubOptions options, Store& store, MapState& map, GroupTable& groups,
           MemberCalls& members, DamageList& damage);
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  // All groups that are or will be led here are due.
  Result<void> request(bool deep);

  // Until stop().
  Task<void> run();
  void stop();

  [[nodiscard]] ScrubProgress progress();
  // What a deep scrub does with one chunk of a group that is led here. What is lost of it the
  // damage list knows then.
  Task<Result<void>> look(GroupRef group, ChunkId chunk);

 private:
  // Unix time in nanoseconds; 0: never.
  struct Times {
    WallNs light = 0, deep = 0;
  };
  void heedClock();
  Times times(GroupId group);
  // What is due of it now: nothing, a light or a deep scrub.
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
  std::map<GroupId, TimePoint> failed_;  // when
  // Chunks that were found equal although their copies have such different numbers of blocks.
  std::map<GroupId, std::map<ChunkId, ChunkCopies>> equal_;
  AsyncMutex looking_;  // one chunk at a time, whoever asks
  uint64_t found_ = 0, repaired_ = 0;
  bool stopped_ = false;
  Event work_;
};

}  // namespace cairn::osd
