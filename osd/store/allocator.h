// Tracks the free data blocks. The free list is kept in memory only. Store::open() rebuilds it from
// the chunks' maps (chunk_maps.h): a block is free if no chunk uses it. So the list cannot leak
// blocks or disagree with those maps. One reactor thread.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "osd/store/layout.h"

namespace cairn::osd {

class Allocator {
 public:
  Allocator() = default;
  Allocator(const Allocator&) = delete;
  Allocator& operator=(const Allocator&) = delete;

  // Frees the run. Requires: it is not free already.
  void add(PhysRun run);
  // Allocates exactly `count` blocks and appends them to `out`. Requires: that many are free.
  // If block `hint` is free, the allocation starts there, so that a growing file stays contiguous.
  // Any blocks that are still needed come from one free run, preferably near the last allocation.
  // If no run is large enough, they come from as few runs as possible.
  void take(uint64_t count, PhysBlock hint, std::vector<PhysRun>& out);
  // Allocates exactly this run, without an effect on where take() searches next. Returns false, and
  // changes nothing, if a part of the run is not free.
  bool remove(PhysRun run);
  // Returns the first of `count` consecutive free blocks, preferably `hint`. Allocates nothing.
  std::optional<PhysBlock> findRun(uint64_t count, PhysBlock hint);
  // The free parts of `range`, in ascending order.
  [[nodiscard]] std::vector<PhysRun> freeRunsIn(PhysRun range) const;
  [[nodiscard]] uint64_t freeBlocks() const { return freeBlocks_; }
  [[nodiscard]] size_t fragments() const { return byStart_.size(); }

 private:
  using Map = std::map<PhysBlock, uint64_t>;  // start -> count; neighbours are merged
  PhysRun takeFrom(Map::iterator it, PhysBlock start, uint64_t count);
  Map::iterator findNext(uint64_t count);

  Map byStart_;
  std::set<std::pair<uint64_t, PhysBlock>> bySize_;
  uint64_t freeBlocks_ = 0;
  PhysBlock cursor_ = 0;  // the end of the last allocation; the next search starts here
};

}  // namespace cairn::osd
