// Decides whether a read updates the atime. The rule is relatime, the default on Linux.
#pragma once

#include <chrono>
#include <cstdint>

namespace cairn {

// True if a read at `accessNs` updates the atime. It does so if the atime is not later than the
// mtime or the ctime, or is at least a day old. `always` selects strictatime. The atime never moves
// backwards.
constexpr bool accessDue(int64_t atimeNs, int64_t mtimeNs, int64_t ctimeNs, int64_t accessNs,
                         bool always) {
  if (accessNs <= atimeNs) return false;
  constexpr uint64_t kDayNs = std::chrono::nanoseconds(std::chrono::hours(24)).count();
  return always || mtimeNs >= atimeNs || ctimeNs >= atimeNs ||
         static_cast<uint64_t>(accessNs) - static_cast<uint64_t>(atimeNs) >= kDayNs;
}

}  // namespace cairn
