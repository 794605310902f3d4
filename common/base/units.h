// Time types, and the sizes that the disk formats and the wire protocol depend on.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace cairn {

inline constexpr uint64_t kKiB = 1024;
inline constexpr uint64_t kMiB = 1024 * kKiB;
inline constexpr uint64_t kGiB = 1024 * kMiB;

inline constexpr uint64_t kBlockSize =
    4 * kKiB;  // checksum and allocation unit, O_DIRECT alignment
inline constexpr uint64_t kChunkSize = 64 * kMiB;  // files are split at this size
inline constexpr uint64_t kBlocksPerChunk = kChunkSize / kBlockSize;
inline constexpr uint64_t kMaxFileSize = 1ull << 50;
inline constexpr uint64_t kMaxIoBytes = 4 * kMiB;  // largest data payload of one message
inline constexpr size_t kMaxNameBytes = 255;
inline constexpr size_t kMaxXattrBytes = 64 * kKiB;
inline constexpr size_t kMaxSymlinkBytes = 4095;

constexpr uint64_t roundDown(uint64_t v, uint64_t unit) {
  return v - v % unit;
}
constexpr uint64_t roundUp(uint64_t v, uint64_t unit) {
  return roundDown(v + unit - 1, unit);
}

// For sums of sizes: 16,384 sparse files of the largest size would wrap a plain sum.
constexpr uint64_t saturatedSum(uint64_t a, uint64_t b) {
  return b > UINT64_MAX - a ? UINT64_MAX : a + b;
}

using Duration = std::chrono::nanoseconds;
// Monotonic time since an arbitrary start.
using TimePoint = std::chrono::time_point<std::chrono::steady_clock, Duration>;
// Wall-clock time, in nanoseconds since the Unix epoch.
using WallNs = int64_t;

using namespace std::chrono_literals;

}  // namespace cairn
