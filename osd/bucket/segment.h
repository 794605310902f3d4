// Segments and their objects; see README.md.
#pragma once

#include <bitset>
#include <compare>

#include "common/base/units.h"

namespace cairn::osd {

inline constexpr uint32_t kSegmentBlocks = 1024;
inline constexpr uint64_t kSegmentBytes = kSegmentBlocks * kBlockSize;

// Segment N consists of kSegmentBlocks data blocks of the store, from block N * kSegmentBlocks on.
using SegmentId = uint64_t;
// One bit for each block of a segment.
using BlockMask = std::bitset<kSegmentBlocks>;

inline BlockMask blockMaskOf(uint64_t first, uint64_t count) {
  return ~BlockMask() >> (kSegmentBlocks - count) << first;
}

struct ObjectId {
  SegmentId segment = 0;
  uint64_t tag = 0;  // partly random, and not 0
  auto operator<=>(const ObjectId&) const = default;
};

// The default value means that the segment has no object.
struct SegmentObject {
  uint64_t tag = 0;
  BlockMask blocks = {};  // the object holds these blocks in order, without gaps

  [[nodiscard]] uint64_t bytes() const { return blocks.count() * kBlockSize; }
  [[nodiscard]] uint64_t offsetOf(uint32_t block) const {
    return (blocks & blockMaskOf(0, block)).count() * kBlockSize;
  }
};

}  // namespace cairn::osd
