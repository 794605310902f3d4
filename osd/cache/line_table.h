// Assigns the lines of a disk to the slots of a cache. README.md defines the terms. Does no I/O.
// One reactor thread.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "common/base/units.h"

namespace cairn::osd {

inline constexpr uint64_t kLineBytes = 64 * kKiB;
using Line = uint64_t;        // an offset on the disk, divided by kLineBytes
using LineBlocks = uint16_t;  // one bit for each block of a line
inline constexpr LineBlocks kWholeLine = 0xffff;
static_assert(kLineBytes == 8 * sizeof(LineBlocks) * kBlockSize);

class LineTable {
 public:
  using Slot = uint32_t;
  explicit LineTable(uint64_t slots);

  // The line's slot, if all `blocks` are valid there. A match counts as a use of the line.
  std::optional<Slot> find(Line line, LineBlocks blocks);
  // Gives the line a slot, which the caller must fill. If no slot is free, this tries to evict one
  // line. Returns nullopt in these cases:
  //   - The line already has a slot, and that slot is pinned.
  //   - The candidate for eviction was used recently, or its slot is pinned. The next call tries
  //     the next candidate.
  // Requires: capacity() > 0.
  std::optional<Slot> claim(Line line, LineBlocks valid);
  void invalidate(Line line, LineBlocks blocks);
  // claim() does not return a pinned slot. Each pin() needs one unpin().
  void pin(Slot slot) { ++entries_[slot].pins; }
  void unpin(Slot slot) { --entries_[slot].pins; }

  // True if claim() would not have to evict.
  [[nodiscard]] bool hasRoomFor(Line line) const {
    return entries_.size() < capacity_ || slots_.contains(line);
  }
  [[nodiscard]] uint64_t capacity() const { return capacity_; }
  // The slots below this number have a line.
  [[nodiscard]] uint64_t size() const { return entries_.size(); }
  [[nodiscard]] Line lineOf(Slot slot) const { return entries_[slot].line; }

  // The state of a slot, as the index stores it (osd/FORMAT.md).
  [[nodiscard]] uint64_t encode(Slot slot) const;
  // Gives the next free slot a state from encode(). Requires: size() < capacity().
  void append(uint64_t state);
  void clear();

 private:
  struct Entry {
    Line line = 0;
    uint32_t pins = 0;
    LineBlocks valid = 0;
    bool used = false;  // since the last attempt to evict it
  };

  const uint64_t capacity_;
  std::vector<Entry> entries_;  // by slot
  std::unordered_map<Line, Slot> slots_;
  Slot hand_ = 0;  // the next candidate for eviction
};

}  // namespace cairn::osd
