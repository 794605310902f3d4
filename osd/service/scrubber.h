// Finds and repairs damage before clients need the data. Scrubs the groups that this OSD leads (is
// the primary of), one chunk at a time.
//
//  - Light scrub: compares the members' lists of chunks, with each chunk's version and block count
//    (PoolKind::agreement). A chunk in which the members disagree gets a deep scrub.
//  - Deep scrub: reads, verifies and compares every block of every member. If a block is damaged on
//    the primary, the primary fetches a good copy from another member. The other members are made
//    equal to the primary. If copies differ although each matches its checksum, a vote decides
//    (copy_vote.h).
//
// Equal copies may have different block counts, because one member may store zeros or reserve space
// where another member has a hole. When a light scrub first finds different block counts, the chunk
// gets a deep scrub. The scrubber then remembers that the chunk's copies are equal. Later light
// scrubs accept the different block counts until the chunk changes. The list of remembered chunks
// is kept in memory only, and its size is limited (ScrubOptions::remembered).
//
// A group is due for a scrub when the interval since its last scrub has passed, or when a scrub is
// requested. If members were missing during a scrub, the group is due again as soon as it has more
// members in sync, but only within ScrubOptions::hours. The group that has been due longest comes
// first.
//
// The times of requests and scrubs are kept in the store, so scrubbing resumes after a restart.
// Each OSD keeps its own times, so a new primary does not know when its predecessor scrubbed the
// group. Throttle (throttle.h) limits the speed of scrubbing. One reactor thread.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "common/base/env.h"
#include "common/config/daily_hours.h"
#include "osd/service/damage_list.h"
#include "osd/service/group_table.h"
#include "osd/service/mds_link.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

struct ScrubOptions {
  Duration light = 24h, deep = 7 * 24h;  // intervals between scrubs; 0: only on request
  // How many chunks are remembered as equal despite different block counts. Each such chunk beyond
  // this limit gets a deep scrub during every light scrub.
  size_t remembered = 65536;
  // The preferred hours for scrubs. Outside these hours, an unrequested scrub is due only after
  // twice its interval. So scrubs still happen if these hours are too short for all the work.
  DailyHours hours = {};
};

class Scrubber {
 public:
  // The references must outlive this object.
  Scrubber(Env& env, ScrubOptions options, Store& store, MapState& map, GroupTable& groups,
           MemberCalls& members, DamageList& damage);
  Scrubber(const Scrubber&) = delete;
  Scrubber& operator=(const Scrubber&) = delete;

  // Requests a scrub of every group that this OSD leads, including groups that it takes over later.
  // The request is durable when the call completes.
  Task<Result<void>> request(bool deep);

  // Runs until stop().
  Task<void> run();
  void stop();
  // Does not interrupt the scrub that is running.
  void setOptions(ScrubOptions options) { options_ = options; }

  [[nodiscard]] ScrubProgress progress();
  // Deep-scrubs one chunk of a group that we lead, and reports lost blocks to the damage list.
  Task<Result<void>> look(GroupRef group, ChunkId chunk);

 private:
  // Unix time in nanoseconds; 0: never.
  struct Times {
    WallNs light = 0, deep = 0;
    // The lowest number of in-sync members during the last light scrub, and during the last deep
    // scrub. 0 if no member was missing during that scrub.
    size_t lightMembers = 0, deepMembers = 0;

    [[nodiscard]] std::string text() const;  // the value for Store::putNote() (osd/FORMAT.md)
    static Times parse(std::string_view text);
  };
  void heedClock();
  Times times(GroupId group);
  struct Due {
    bool deep = false;
    WallNs since = 0;
    WallNs last = 0;  // when the group last had this kind of scrub
  };
  std::optional<Due> due(GroupId group);
  GroupRef next(Due& what);
  // Returns the value for Times::lightMembers or Times::deepMembers.
  Task<Result<size_t>> scrub(GroupRef group, bool deep);
  Task<Result<std::map<ChunkId, ChunkCopy>>> copiesOf(GroupRef group, OsdId member, bool sizes);
  Task<Result<std::map<ChunkId, ChunkCopies>>> listAll(GroupRef group, std::vector<OsdId> members,
                                                       bool sizes);
  [[nodiscard]] bool wereEqual(GroupId group, ChunkId chunk) const;
  void noteEqual(GroupId group, ChunkId chunk, const ChunkCopies& copies);
  void forgetChanged(GroupId group, const std::map<ChunkId, ChunkCopies>& all);
  void note(GroupId group, ChunkId chunk, uint64_t mended, std::vector<BlockRange> lost);
  [[nodiscard]] WallNs now() const;

  Env& env_;
  ScrubOptions options_;
  Store& store_;
  MapState& map_;
  GroupTable& groups_;
  MemberCalls& members_;
  DamageList& damage_;
  Times asked_;
  std::map<GroupId, Times> known_;
  struct Failure {
    TimePoint at;
    Duration pause{};  // before the next attempt
  };
  std::map<GroupId, Failure> failed_;  // the groups whose last scrub has failed
  // Chunks whose copies were found equal although their block counts differ. The value is each
  // member's version and block count at that time.
  std::map<GroupId, std::map<ChunkId, ChunkCopies>> equal_;
  AsyncMutex looking_;  // one chunk at a time, across all callers
  uint64_t found_ = 0, repaired_ = 0;
  bool stopped_ = false;
  Event work_;
};

}  // namespace cairn::osd
