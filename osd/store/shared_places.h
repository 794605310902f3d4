// Reference counts of shared places. A place is a data block on disk; after clone(), several chunk
// blocks can share one place. The first reference to a place is not counted. Kept in memory only:
// Store::open() rebuilds the counts from the chunk maps, so the counts cannot leak places or
// disagree with the maps. Costs about 100 bytes per contiguous run with equal counts. One reactor
// thread.
#pragma once

#include <map>
#include <vector>

#include "osd/store/layout.h"

namespace cairn::osd {

class SharedPlaces {
 public:
  // Adds a reference to each place of the run.
  void add(PhysRun run);
  // Drops a reference to each place of the run. Appends the places that have no reference left to
  // `unnamed`.
  void release(PhysRun run, std::vector<PhysRun>& unnamed);
  [[nodiscard]] bool contains(PhysBlock block) const;
  [[nodiscard]] bool empty() const { return runs_.empty(); }
  // Subtracts one from every count. Call it once if add() was called for every reference, including
  // the first of each place, as in a scan of the chunk maps.
  void discountFirst();

 private:
  struct Run {
    uint64_t count = 0;  // the number of places
    uint64_t names = 0;  // references to each place, not counting the first; never 0
  };
  using Map = std::map<PhysBlock, Run>;  // by start; disjoint
  void cutAt(PhysBlock at);
  void mergeWithin(PhysBlock from, PhysBlock to);

  Map runs_;
};

}  // namespace cairn::osd
