// Says how many members of one group each part of the cluster may hold (its *seats*), and in how
// many groups each OSD should be (its *share*). targets.h states the rules. The state machine
// depends on the results. Plain values; any thread.
#pragma once

#include <span>
#include <vector>

#include "common/cluster/cluster_map.h"

namespace cairn::mds {

struct Seating {
  struct Osd {
    OsdId id;
    uint64_t weight = 0;
    uint32_t domain = 0, cell = 0;
    bool ssd = false;  // set only in a hybrid pool
  };
  // A failure domain or a cell (placement.h).
  struct Part {
    std::vector<uint32_t> osds;
    std::vector<uint32_t> cells;  // of a domain
    uint32_t seats = 0;
  };

  Seating(const ClusterMap& map, const Pool& pool);

  std::vector<Osd> osds;  // the usable ones, by id
  std::vector<Part> domains, cells;
  size_t seats = 0;  // of all domains
};

// Returns the share of each of `seating.osds`. `has` is empty, or lists the number of groups that
// each OSD is in now. A fractional share is rounded towards that number if possible, except in a
// hybrid pool.
std::vector<uint32_t> sharesOf(const Seating& seating, const Pool& pool,
                               std::span<const uint32_t> has = {});

// True if each group of a hybrid pool can have exactly Pool::ssdCopies members on SSDs.
bool classesFit(const ClusterMap& map, const Pool& pool);

// A pseudorandom number that breaks ties in the placement of a pool.
uint64_t drawLot(const Pool& pool, uint64_t a, uint64_t b);

}  // namespace cairn::mds
