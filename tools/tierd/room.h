// Tracks how full the pools are, and how full they would be after the planned moves. A pool is as
// full as its fullest OSD. A value type.
#pragma once

#include "common/cluster/cluster_map.h"
#include "tools/tierd/decision.h"

namespace cairn::tiering {

class Room {
 public:
  explicit Room(ClusterMap map);

  [[nodiscard]] const ClusterMap& map() const { return map_; }
  [[nodiscard]] double percent(PoolId pool) const;
  // True if one of the rule's pools is fuller than Rule::highPercent. The pool of the last stage is
  // not checked.
  [[nodiscard]] bool crowded(const Rule& rule) const;
  // True if the target pool is at most `mark` per cent full after the move. Assumes that the chunks
  // spread evenly over the pool's groups.
  [[nodiscard]] bool fits(const Move& move, unsigned mark) const;
  // True if moving data from `from` to `to` frees space on the fullest OSD of `from`.
  [[nodiscard]] bool relieves(PoolId from, PoolId to) const;
  void apply(const Move& move);

 private:
  [[nodiscard]] const OsdEntry* fullest(PoolId pool) const;

  ClusterMap map_;
  std::map<PoolId, std::map<OsdId, double>> shares_;  // see groupShares()
};

// How many bytes each member of a group stores if a chunk holds `bytes` bytes. For 4 MiB, the
// result is 4 MiB in a replicated pool, and 1 MiB with the erasure code 4+2.
uint64_t bytesPerMember(const Pool& pool, uint64_t bytes);
// The end of a message about a pool that lacks room. Deleted files keep their space in the trash,
// which is purged early only far above kFullPercent.
inline constexpr char kRoomAdvice[] =
    "add OSDs, or delete files and, if there is a trash, run: cairn trash purge";
// The message for a target pool that is too full for further moves.
std::string fullPoolText(const Pool& pool);

}  // namespace cairn::tiering
