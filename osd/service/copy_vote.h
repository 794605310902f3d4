// Compares the copies of a chunk block by block, as part of a deep scrub, and decides which copies
// are right.
//
// Copies may differ although each matches its checksum. This happens if a store was reverted to an
// older state, or if a disk lost both a write and the store's record of that write. If copies
// differ, the majority wins. The primary wins a tie, because clients read from the primary and may
// have seen its copy.
//
// If a member's copy has an older version than the primary's copy, that member does not vote. It is
// reported in Outcome::differ.
//
// One reactor thread. The constructor's arguments must outlive the object.
#pragma once

#include <set>
#include <vector>

#include "osd/service/chunk_table.h"
#include "osd/service/healer.h"
#include "osd/service/throttle.h"

namespace cairn::osd {

class CopyVote {
 public:
  CopyVote(Env& env, Store& store, ChunkTable& chunks, MemberCalls& members, Healer& healer,
           Throttle& throttle, Probe& probe)
      : env_(env),
        store_(store),
        chunks_(chunks),
        members_(members),
        healer_(healer),
        throttle_(throttle),
        probe_(probe) {}

  struct Outcome {
    uint64_t taken = 0;      // blocks that the primary replaced because it was outvoted
    std::set<OsdId> differ;  // members that must be made equal to the primary
  };
  // Runs the vote. Call it on the primary; `members` are the other in-sync members to compare.
  // Copies that differ are reported in the Outcome, not as an error.
  Task<Result<Outcome>> hold(GroupRef group, ChunkId chunk, std::vector<OsdId> members);

 private:
  struct Ballot {
    std::set<OsdId> differ;
    std::vector<std::pair<uint32_t, OsdId>> outvoted;  // block, and a member with the right copy
    uint32_t disputed = 0;                             // blocks whose intact copies differ
    uint64_t end = 0;  // end of the longest copy, in bytes
    [[nodiscard]] bool unanimous() const { return differ.empty() && outvoted.empty(); }
  };
  Task<Result<Ballot>> ask(const GroupRef& group, ChunkId chunk, const std::vector<OsdId>& members,
                           BlockRange range);
  static void count(Ballot& ballot, uint32_t block, const BlockHash& ours,
                    const std::vector<std::pair<OsdId, BlockHash>>& theirs,
                    const std::set<OsdId>& voters);

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  MemberCalls& members_;
  Healer& healer_;
  Throttle& throttle_;
  Probe& probe_;
};

}  // namespace cairn::osd
