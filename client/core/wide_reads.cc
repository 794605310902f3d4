#include "client/core/wide_reads.h"

#include <algorithm>
#include <utility>

namespace cairn::client {

namespace {
// Only data that the reader will reach within this time is fetched. So on a slow link, later chunks
// do not compete with the data that the reader waits for.
constexpr Duration kWideHorizon = 3s;
// If the usual read-ahead arrives faster than this, CPUs are likely to be the limit. A large window
// then costs about a tenth of the speed.
constexpr Duration kSlowReadahead = 50ms;
// A run from the start of a file probably continues to the end. Other runs often cover one part of
// a file that several workers share, and data past that part would be wasted.
constexpr double kReachPerMissFromStart = 4, kReachPerMissElsewhere = 0.25;
}  // namespace

void WideWindow::noteRead(uint64_t offset, uint64_t length, bool missed, TimePoint now) {
  if (!std::exchange(begun_, true)) {
    fromStart_ = offset < kChunkSize / 16;  // a header may have been read separately
    lastRead_ = now;
  }
  if (missed) missedBytes_ += length;
  recentBytes_ += length;
  recentTime_ += now - std::exchange(lastRead_, now);
  for (; recentTime_ > 2 * kWideHorizon; recentTime_ /= 2) recentBytes_ /= 2;
  requestedTo_.erase(requestedTo_.begin(),
                     requestedTo_.lower_bound(static_cast<uint32_t>(offset / kChunkSize)));
}

uint64_t WideWindow::reachBytes(uint64_t readaheadBytes) {
  const auto readWithin = [this](Duration time) {
    return static_cast<double>(recentBytes_) * time / (recentTime_ + 1us);
  };
  // The start of a run is slow on any disk.
  slow_ |= recentTime_ > 4 * kSlowReadahead &&
           readWithin(kSlowReadahead) < static_cast<double>(readaheadBytes);
  if (!slow_) return 0;
  const double needed = static_cast<double>(missedBytes_) *
                        (fromStart_ ? kReachPerMissFromStart : kReachPerMissElsewhere);
  return static_cast<uint64_t>(std::min(needed, readWithin(kWideHorizon)));
}

uint64_t WideReaders::shareOf(uint64_t reader, TimePoint now) {
  lastRead_[reader] = now;
  std::erase_if(lastRead_, [now](const auto& entry) { return now - entry.second > 1s; });
  return memoryBytes_ / lastRead_.size();
}

}  // namespace cairn::client
