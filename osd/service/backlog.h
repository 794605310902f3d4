// What a member lacks, or may lack: of some chunks certain blocks, of others nobody knows which.
#pragma once

#include <map>
#include <utility>

#include "common/base/ids.h"
#include "osd/service/block_range.h"

namespace cairn::osd {

// Blocks of one chunk: some ranges, or all there are.
class BlockSet {
 public:
  // With more ranges than that, looking at everything costs little more.
  static constexpr size_t kMostRanges = 1024;

  static BlockSet all() {
    BlockSet set;
    set.all_ = true;
    return set;
  }
  void add(BlockRange range);
  void add(const BlockSet& more);

  [[nodiscard]] bool isAll() const { return all_; }
  // Ascending, none touches the next. None: the blocks are equal, and only the number of the
  // chunk's last change may be missing.
  [[nodiscard]] const std::vector<BlockRange>& ranges() const { return ranges_; }
  // The same in parts to be worked on one after the other: each of at most so many blocks, in at
  // most so many ranges.
  [[nodiscard]] std::vector<BlockSet> parts(uint32_t blocks, size_t ranges) const;
  [[nodiscard]] uint64_t count() const;  // unless isAll()

 private:
  bool all_ = false;
  std::vector<BlockRange> ranges_;
};

class Backlog {
 public:
  void insert(ChunkId chunk) { insert(chunk, BlockSet::all()); }
  void insert(ChunkId chunk, const BlockSet& blocks);
  void insert(const Backlog& more);
  std::pair<ChunkId, BlockSet> takeFirst();  // there is one
  void clear() { *this = {}; }

  [[nodiscard]] bool empty() const { return chunks_.empty(); }
  [[nodiscard]] bool contains(ChunkId chunk) const { return chunks_.contains(chunk); }
  [[nodiscard]] size_t size() const { return chunks_.size(); }
  // Chunks of which all blocks are to be looked at, and the blocks of the others.
  [[nodiscard]] size_t wholeChunks() const { return wholeChunks_; }
  [[nodiscard]] uint64_t blocks() const { return blocks_; }

 private:
  void count(const BlockSet& blocks, int sign);

  std::map<ChunkId, BlockSet> chunks_;
  size_t wholeChunks_ = 0;
  uint64_t blocks_ = 0;
};

}  // namespace cairn::osd
