// A *backlog* lists the data that a member of a group may lack. Recovery must compare this data
// between the member and the primary. For each chunk, the backlog lists the blocks that may differ.
// If it is not known which blocks may differ, the backlog lists the whole chunk.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "common/base/ids.h"
#include "osd/service/block_range.h"

namespace cairn::osd {

// Blocks of one chunk: some ranges, or the whole chunk.
class BlockSet {
 public:
  // A set with more than this many ranges becomes the whole chunk. Comparing the whole chunk costs
  // little more than comparing so many ranges.
  static constexpr size_t kMostRanges = 1024;

  static BlockSet all() {
    BlockSet set;
    set.all_ = true;
    return set;
  }
  void add(BlockRange range);
  void add(const BlockSet& more);

  [[nodiscard]] bool isAll() const { return all_; }
  // The ranges are sorted, and no two of them touch. If the list is empty and isAll() is false, no
  // block differs; only the chunk's version may differ.
  [[nodiscard]] const std::vector<BlockRange>& ranges() const { return ranges_; }
  // Splits the set into batches. Each batch has at most `blocks` blocks and at most `ranges`
  // ranges.
  [[nodiscard]] std::vector<BlockSet> parts(uint32_t blocks, size_t ranges) const;
  // The number of blocks in the set. Requires: not isAll().
  [[nodiscard]] uint64_t count() const;

 private:
  bool all_ = false;
  std::vector<BlockRange> ranges_;
};

class Backlog {
 public:
  void insert(ChunkId chunk) { insert(chunk, BlockSet::all()); }
  void insert(ChunkId chunk, const BlockSet& blocks);
  void insert(const Backlog& more);
  std::pair<ChunkId, BlockSet> takeFirst();  // requires: not empty
  std::optional<BlockSet> take(ChunkId chunk);
  void clear() { *this = {}; }

  [[nodiscard]] bool empty() const { return chunks_.empty(); }
  [[nodiscard]] bool contains(ChunkId chunk) const { return chunks_.contains(chunk); }
  [[nodiscard]] size_t size() const { return chunks_.size(); }
  [[nodiscard]] std::vector<ChunkId> ids() const;
  // The number of chunks to compare completely.
  [[nodiscard]] size_t wholeChunks() const { return wholeChunks_; }
  // The total number of blocks to compare in the chunks that are compared only in part.
  [[nodiscard]] uint64_t blocks() const { return blocks_; }

 private:
  void count(const BlockSet& blocks, int sign);

  std::map<ChunkId, BlockSet> chunks_;
  size_t wholeChunks_ = 0;
  uint64_t blocks_ = 0;
};

}  // namespace cairn::osd
