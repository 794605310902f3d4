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

// Applies an administrator's settings, but starts no epoch. Returns true if the OSD has changed.
// Errors: kNotFound.
Result<bool> changeOsd(ClusterMap& map, schema::OsdSet::Reader args);

// True if `registration` shows that the store of `osd` has lost changes, for example because it was
// restored from a backup. A store's *progress* is a count of its durable writes
// (OsdRegister.progress). `recorded` is the latest progress that the MDS has saved for this store.
bool isSetBack(const OsdEntry& osd, uint64_t recorded, schema::OsdRegister::Reader registration);

}  // namespace cairn::mds::ops
