// Finds out which blocks of one store are shared. A block's *place* is its position on the store's
// disk. Blocks are *shared* if they have the same place. For example, a frozen chunk and its spare
// share blocks. Places of different stores cannot be compared. One reactor thread.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "osd/service/block_range.h"
#include "osd/store.h"

namespace cairn::osd {

inline constexpr uint64_t kNoPlace = UINT64_MAX;  // the place of a hole

// Where one member stores a range of a chunk.
struct ChunkPlaces {
  ChunkVersion version;
  // True if some block of the range is shared. Blocks shared with this chunk's own *slots* do not
  // count. A slot is where a change of a stripe is staged (erasure/shard_ids.h). During every such
  // change, the slot and the chunk share the new blocks for a moment.
  bool shares = false;
  std::vector<PlacedRun> runs;

  [[nodiscard]] uint64_t placeOf(uint32_t block) const;
  // One past the last written block.
  [[nodiscard]] uint32_t end() const {
    return runs.empty() ? 0 : runs.back().first + runs.back().count;
  }
};

// `stored` is the chunk's id in the store. In an erasure-coded pool, that id includes the shard
// number: see inStore() in erasure/shard_ids.h. In a replicated pool it is the plain chunk id.
Result<ChunkPlaces> placesHere(Store& store, ChunkId stored,
                               BlockRange blocks = {0, kBlocksPerChunk});

// Maps each place to one block that is stored there. If several blocks share a place, the index
// keeps the one that was added last. So the index does not grow when more snapshots share the same
// places.
class PlaceIndex {
 public:
  void add(ChunkId chunk, const std::vector<PlacedRun>& runs);

  // find() calls a Visit for each part of `run` whose places are in the index. `blocks` is that
  // part, in block numbers of the run's chunk. `chunk` and `first` come from the index: block
  // `blocks.from + i` has the same place as block `first + i` of `chunk`.
  using Visit = std::function<void(BlockRange blocks, ChunkId chunk, uint32_t first)>;
  void find(const PlacedRun& run, const Visit& visit) const;

 private:
  struct Named {
    ChunkId chunk;
    uint32_t first = 0, count = 0;
  };
  void cutAt(uint64_t place);

  std::map<uint64_t, Named> runs_;  // by their first place; disjoint
};

}  // namespace cairn::osd
