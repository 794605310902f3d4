// Decides whether a read updates the atime. The rule is relatime, the default on Linux.
#pragma once

#include <chrono>
#include <cstdint>

namespace cairn {

// Under relatime, the last read can be this much later than the atime.
inline constexpr std::chrono::nanoseconds kAtimeLag = std::chrono::hours(24);

// True if a read at `accessNs` updates the atime. The atime never moves backwards, so the result is
// false if `accessNs <= atimeNs`. Otherwise the result is true in each of these cases:
//   - `always` is set (strictatime).
//   - The mtime or the ctime is equal to or later than the atime.
//   - The atime is at least a day old.
constexpr bool accessDue(int64_t atimeNs, int64_t mtimeNs, int64_t ctimeNs, int64_t accessNs,
                         bool always) {
  if (accessNs <= atimeNs) return false;
  constexpr uint64_t kDayNs = kAtimeLag.count();
  return always || mtimeNs >= atimeNs || ctimeNs >= atimeNs ||
         static_cast<uint64_t>(accessNs) - static_cast<uint64_t>(atimeNs) >= kDayNs;
}

}  // namespace cairn
