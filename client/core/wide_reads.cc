#include "client/core/wide_reads.h"

#include <algorithm>
#include <utility>

namespace cairn::client {

namespace {
// Only data that the reader will reach within this time is fetched. So on a slow link, later chunks
// do not compete with the data that the reader waits for.
constexpr Duration kWideHorizon = 3s;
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

uint64_t WideWindow::reachBytes() const {
  const double needed = static_cast<double>(missedBytes_) *
                        (fromStart_ ? kReachPerMissFromStart : kReachPerMissElsewhere);
  const double soon = static_cast<double>(recentBytes_) * kWideHorizon / (recentTime_ + 1us);
  return static_cast<uint64_t>(std::min(needed, soon));
}

uint64_t WideReaders::shareOf(uint64_t reader, TimePoint now) {
  lastRead_[reader] = now;
  std::erase_if(lastRead_, [now](const auto& entry) { return now - entry.second > 1s; });
  return memoryBytes_ / lastRead_.size();
}

}  // namespace cairn::client
