// Relates a pool to the hosts and racks of a cluster: how far its groups could be spread, and which
// failures they survive. Pure functions; any thread.
#pragma once

#include <optional>

#include "common/cluster/cluster_map.h"

namespace cairn {

// An OSD is *usable* if it may store the pool's data: it is marked `in`, has a device class that
// the pool accepts, and has a weight above 0. It need not be up.
bool isUsable(const OsdEntry& osd, const Pool& pool);

// A *lane* is a set of OSDs that provides a fixed number (`members`) of each group's members.
// Within a lane, the OSDs are chosen by weight. A hybrid pool (Pool::ssdCopies) has one lane for
// each device class. For example, a lane of SSDs provides one of three copies, and a lane of hard
// disks provides the other two. Any other pool has a single lane.
struct Lane {
  std::vector<const OsdEntry*> osds;  // only OSDs marked `in`; points into the map
  size_t members = 0;
};
// If a hybrid pool has only OSDs of one class, it has a single lane too.
std::vector<Lane> lanesOf(const ClusterMap& map, const Pool& pool);

// How many members a group could have on usable OSDs, under the pool's limit for each failure
// domain. A group needs pool.width().
size_t possibleWidth(const ClusterMap& map, const Pool& pool);

// The lowest Pool::perDomain with which the pool fits into the domains of this kind. Returns
// nothing if the pool fits only by putting more members into one domain than a group can lose.
std::optional<uint16_t> lowestPerDomain(const ClusterMap& map, const Pool& pool,
                                        schema::FailureDomain kind);

// For a hybrid pool: "needs 1 SSD and 2 hard disks: add ...".
std::string classShortageText(const Pool& pool);
// Returns a warning if no group of a hybrid pool has exactly Pool::ssdCopies copies on SSDs. One
// device class then holds copies that belong on the other. Otherwise returns an empty string. The
// result is also empty while a group lacks a copy or has a joining member, and while rebalancing is
// paused.
std::string wrongClassesText(const ClusterMap& map, const Pool& pool);

// How many domains may fail together, whichever they are.
struct Tolerance {
  size_t withoutLoss = 0;   // all data can still be rebuilt
  size_t withoutStall = 0;  // all groups still have Pool::minSize members
  bool operator==(const Tolerance&) const = default;
};

// Judges by the members that are up and in sync, not by the pool's settings. A shard that is moving
// counts only at its old holder.
Tolerance toleranceOf(const ClusterMap& map, const Pool& pool, schema::FailureDomain kind);

}  // namespace cairn
