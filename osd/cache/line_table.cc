#include "osd/cache/line_table.h"

#include <utility>

namespace cairn::osd {

namespace {
constexpr int kUsedShift = 16, kLineShift = 17;
}  // namespace

LineTable::LineTable(uint64_t slots) : capacity_(slots) {
  // Growing a table with millions of lines would stall the reactor.
  entries_.reserve(slots);
  slots_.reserve(slots);
}

std::optional<LineTable::Slot> LineTable::find(Line line, LineBlocks blocks) {
  const auto found = slots_.find(line);
  if (found == slots_.end() || (entries_[found->second].valid & blocks) != blocks)
    return std::nullopt;
  entries_[found->second].used = true;
  return found->second;
}

std::optional<LineTable::Slot> LineTable::claim(Line line, LineBlocks valid) {
  if (const auto found = slots_.find(line); found != slots_.end()) {
    Entry& entry = entries_[found->second];
    if (entry.pins != 0) return std::nullopt;
    entry.valid = valid;
    return found->second;
  }
  auto slot = static_cast<Slot>(entries_.size());
  if (slot < capacity_) {
    entries_.emplace_back();
  } else {
    slot = std::exchange(hand_, static_cast<Slot>((hand_ + 1) % capacity_));
    if (std::exchange(entries_[slot].used, false) || entries_[slot].pins != 0) return std::nullopt;
    slots_.erase(entries_[slot].line);
  }
  entries_[slot] = {.line = line, .valid = valid};
  slots_.emplace(line, slot);
  return slot;
}

void LineTable::invalidate(Line line, LineBlocks blocks) {
  if (const auto found = slots_.find(line); found != slots_.end())
    entries_[found->second].valid &= static_cast<LineBlocks>(~blocks);
}

uint64_t LineTable::encode(Slot slot) const {
  const Entry& entry = entries_[slot];
  return entry.line << kLineShift | uint64_t{entry.used} << kUsedShift | entry.valid;
}

void LineTable::append(uint64_t state) {
  slots_.emplace(state >> kLineShift, static_cast<Slot>(entries_.size()));
  entries_.push_back({.line = state >> kLineShift,
                      .valid = static_cast<LineBlocks>(state),
                      .used = (state >> kUsedShift & 1) != 0});
}

void LineTable::clear() {
  entries_.clear();
  slots_.clear();
}

}  // namespace cairn::osd
