// Steers new chunks away from the fullest OSDs of a pool, so that all its OSDs run full together.
// Pure functions; any thread.
//
// A chunk's id determines its group. So the state machine can choose a group by skipping ids, and
// no data moves. But only the leader knows how full the OSDs are. It finds the *scarce* OSDs, and
// lists them in each command that allocates chunks.
#pragma once

#include "common/cluster/cluster_map.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

struct ScarceOsd {
  OsdId id;
  // The probability, in 1/65536, that a group of this OSD accepts a new chunk.
  uint16_t chance = 0;
};
inline constexpr size_t kMaxScarceOsds = 64;

// `freeParts` has the free part of each OSD's usable space, from 0 to 1. An OSD without an entry
// there is not scarce. Returns at most kMaxScarceOsds OSDs, the fullest first. If the result is not
// empty, at least a sixteenth of the groups have full redundancy and no scarce member, so writes
// stay spread out.
std::vector<ScarceOsd> findScarceOsds(const Pool& pool, const std::map<OsdId, double>& freeParts);

// Adds the list to `command`, which grows by at most 8 * (kMaxScarceOsds + 1) bytes.
void writeScarceOsds(const std::vector<ScarceOsd>& osds, schema::Command::Builder command);

// True if the command may allocate `chunk`, which would be in `group`. The probability of true is
// the lowest ScarceOsd::chance among the group's members.
// The result is pseudorandom, and the state machine depends on it. So the computation must never
// change.
bool acceptsNewChunk(schema::Command::Reader command, const PlacementGroup& group, ChunkId chunk);

}  // namespace cairn::mds
