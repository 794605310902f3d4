// Helpers for operations that change OSDs in the cluster map.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>

#include "common/cluster/cluster_map.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds::ops {

// An OSD of 1 TiB has weight 65536. Even the smallest OSD gets weight 1.
inline uint32_t weightOf(uint64_t bytesTotal) {
  return static_cast<uint32_t>(
      std::clamp<uint64_t>(bytesTotal >> 24, 1, std::numeric_limits<uint32_t>::max()));
}

// Returns the OSD if `registration` shows that its store has been set back: the store is a copy
// from before the OSD's last run. Otherwise returns no id.
OsdId setBackOsd(const ClusterMap& map, schema::OsdRegister::Reader registration);

}  // namespace cairn::mds::ops
