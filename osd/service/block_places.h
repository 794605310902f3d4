// Identifies the shared blocks of one store by their places on its disk. Places of different stores
// cannot be compared. One reactor thread.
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
  // True if some block of the range is shared. Sharing with the chunk that holds this chunk's slots
  // (its staged chunk, see erasure/shard_ids.h) does not count.
  bool shares = false;
  std::vector<PlacedRun> runs;

  [[nodiscard]] uint64_t placeOf(uint32_t block) const;
  // One past the last written block.
  [[nodiscard]] uint32_t end() const {
    return runs.empty() ? 0 : runs.back().first + runs.back().count;
  }
};

// `stored` is the chunk's id in the store (erasure/shard_ids.h).
Result<ChunkPlaces> placesHere(Store& store, ChunkId stored,
                               BlockRange blocks = {0, kBlocksPerChunk});

// Maps places to blocks. If several blocks have the same place, the index keeps only the block that
// was added last. So its size depends on the stored data, not on the number of snapshots.
class PlaceIndex {
 public:
  void add(ChunkId chunk, const std::vector<PlacedRun>& runs);

  // Called for each match. `blocks` is a part of the `run` passed to find(). These blocks have the
  // same places as the blocks of `chunk` from block `first` on.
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
