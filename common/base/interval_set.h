// A set of integers (chunk indices, byte offsets, request numbers), stored as disjoint half-open
// intervals [from, to). Does no I/O.
#pragma once

#include <cstdint>
#include <map>

namespace cairn {

class IntervalSet {
 public:
  void add(uint64_t from, uint64_t to);
  void remove(uint64_t from, uint64_t to);
  [[nodiscard]] bool contains(uint64_t value) const;
  // Returns the end of the interval that contains `value`. If there is none, returns `value`.
  [[nodiscard]] uint64_t endOf(uint64_t value) const;
  void clear() { intervals_.clear(); }
  [[nodiscard]] bool empty() const { return intervals_.empty(); }
  // Maps the start of each interval to its end, in ascending order.
  [[nodiscard]] const std::map<uint64_t, uint64_t>& intervals() const { return intervals_; }

 private:
  std::map<uint64_t, uint64_t> intervals_;  // start -> end; intervals never overlap or touch
};

}  // namespace cairn
