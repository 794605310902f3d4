// Reference counts of shared places. A place is a data block on disk; after clone(), several chunk
// blocks can share one place. Only the extra references are counted: a place that three chunk
// blocks share has the count 2, and an unshared place has no entry.
//
// Kept in memory only. Store::open() rebuilds the counts from the chunks' maps, which give the
// place of each block (chunk_maps.h). So the counts cannot leak places or disagree with the maps.
// Adjacent places with the same count form one entry of about 100 bytes. One reactor thread.
#pragma once

#include <map>
#include <vector>

#include "osd/store/layout.h"

namespace cairn::osd {

class SharedPlaces {
 public:
  // Adds a reference to each place of the run.
  void add(PhysRun run);
  // Drops one reference to each place of the run. If that was a place's last reference, appends the
  // place to `unnamed`.
  void release(PhysRun run, std::vector<PhysRun>& unnamed);
  [[nodiscard]] bool contains(PhysBlock block) const;
  [[nodiscard]] bool empty() const { return runs_.empty(); }
  // Subtracts one from every count. Call it once after rebuilding the counts. The rebuild calls
  // add() for every reference to a place, including the first reference, which must not be counted.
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
