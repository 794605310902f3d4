// How full the pools are, and would be after the moves that are planned. A pool is as full as its
// fullest OSD. A value.
#pragma once

#include "common/cluster/cluster_map.h"
#include "tools/tierd/decision.h"

namespace cairn::tiering {

class Room {
 public:
  explicit Room(ClusterMap map) : map_(std::move(map)) {}

  [[nodiscard]] const ClusterMap& map() const { return map_; }
  [[nodiscard]] double percent(PoolId pool) const;
  // Whether a stage of the rule that has a later one is above the high mark.
  [[nodiscard]] bool crowded(const Rule& rule) const;
  // Whether the pool stays at or below `mark` per cent with the chunks of the move, spread evenly.
  [[nodiscard]] bool fits(const Move& move, unsigned mark) const;
  // Whether data that leaves `from` for `to` makes room on the fullest OSD of `from`.
  [[nodiscard]] bool relieves(PoolId from, PoolId to) const;
  void apply(const Move& move);

 private:
  [[nodiscard]] const OsdEntry* fullest(PoolId pool) const;
  // By how much the move fills each OSD of its target, as a part of the OSD's size.
  [[nodiscard]] double growth(const Move& move) const;

  ClusterMap map_;
};

// What one member of a group stores for so many bytes of a chunk.
uint64_t bytesPerMember(const Pool& pool, uint64_t bytes);
// The sentence for a target that takes no more.
std::string fullPoolText(const Pool& pool);

}  // namespace cairn::tiering
