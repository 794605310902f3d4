#include "osd/service/backlog.h"

#include <algorithm>

namespace cairn::osd {

void BlockSet::add(BlockRange range) {
  if (all_ || range.from >= range.to) return;
  auto first = std::ranges::lower_bound(ranges_, range.from, {}, &BlockRange::to);
  auto last = first;
  for (; last != ranges_.end() && last->from <= range.to; ++last) {
    range.from = std::min(range.from, last->from);
    range.to = std::max(range.to, last->to);
  }
  if (first != last) {
    *first = range;
    ranges_.erase(first + 1, last);
  } else {
    ranges_.insert(first, range);
  }
  if (ranges_.size() > kMostRanges || ranges_.front() == BlockRange{0, kBlocksPerChunk})
    *this = all();
}

void BlockSet::add(const BlockSet& more) {
  if (more.all_) *this = all();
  for (BlockRange range : more.ranges_) add(range);
}

std::vector<BlockSet> BlockSet::parts(uint32_t blocks, size_t ranges) const {
  std::vector<BlockSet> parts;
  for (BlockRange r : ranges_)
    for (uint32_t from = r.from; from < r.to; from += blocks) {
      const BlockRange piece{from, std::min(r.to, from + blocks)};
      if (parts.empty() || parts.back().ranges_.size() == ranges ||
          parts.back().count() + (piece.to - piece.from) > blocks)
        parts.emplace_back();
      parts.back().ranges_.push_back(piece);
    }
  return parts;
}

uint64_t BlockSet::count() const {
  uint64_t blocks = 0;
  for (BlockRange range : ranges_) blocks += range.to - range.from;
  return blocks;
}

void Backlog::count(const BlockSet& blocks, int sign) {
  if (blocks.isAll())
    wholeChunks_ += static_cast<size_t>(sign);
  else
    blocks_ += static_cast<uint64_t>(sign) * blocks.count();
}

void Backlog::insert(ChunkId chunk, const BlockSet& blocks) {
  BlockSet& known = chunks_[chunk];
  count(known, -1);
  known.add(blocks);
  count(known, 1);
}

void Backlog::insert(const Backlog& more) {
  for (const auto& [chunk, blocks] : more.chunks_) insert(chunk, blocks);
}

std::pair<ChunkId, BlockSet> Backlog::takeFirst() {
  auto first = chunks_.extract(chunks_.begin());
  count(first.mapped(), -1);
  return {first.key(), std::move(first.mapped())};
}

std::optional<BlockSet> Backlog::take(ChunkId chunk) {
  auto entry = chunks_.extract(chunk);
  if (!entry) return std::nullopt;
  count(entry.mapped(), -1);
  return std::move(entry.mapped());
}

std::vector<ChunkId> Backlog::ids() const {
  std::vector<ChunkId> ids;
  ids.reserve(chunks_.size());
  for (const auto& [chunk, blocks] : chunks_) ids.push_back(chunk);
  return ids;
}

}  // namespace cairn::osd
