// Warns if the rebuild after a failure would fill an OSD, which would stop writes. That can happen
// long before a pool is full. For example, with three copies on three hosts of two disks each, one
// disk must take all data of its neighbour. One thread.
#pragma once

#include "common/base/units.h"
#include "common/cluster/cluster_map.h"

namespace cairn::mds {

class RebuildRoom {
 public:
  // Returns the warning, or an empty text if there is room. `bytes` is the data in each pool.
  // Returns the previous result while a pool with data has a group that lacks members or is moving.
  // Also returns the previous result while rebalancing is paused.
  // Tries the loss of each OSD and of each host; in a large cluster, only of the fullest ones.
  std::optional<std::string> warning(const ClusterMap& map,
                                     const std::map<PoolId, uint64_t>& bytes);
  // Like warning(), but returns nullopt during the first minute of a warning. OSDs keep old
  // copies for a while after a move, which can cause a short false warning.
  std::optional<std::string> lastingWarning(const ClusterMap& map,
                                            const std::map<PoolId, uint64_t>& bytes, TimePoint now);

 private:
  // The result is kept until the map changes, or a size changes by 1 % of the smallest OSD.
  MapEpoch epoch_;
  std::vector<uint64_t> sizes_;  // each OSD's room, then each pool's data
  std::optional<std::string> warning_;
  std::optional<TimePoint> warnedSince_;
};

}  // namespace cairn::mds
