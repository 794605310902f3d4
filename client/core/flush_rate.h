// Measures how fast a mount's flushes complete, and derives its *allowance*: the amount of dirty
// data that it can store in about kHorizon. The allowance limits how long another client waits
// for a file's dirty data to be stored. One reactor thread.
//
// Each stored byte adds one byte to the allowance. So on a fast link, the allowance doubles with
// each round trip. The allowance decays only while flushes are in flight, not while the mount is
// idle.
#pragma once

#include <algorithm>

#include "common/base/units.h"

namespace cairn::client {

class FlushRate {
 public:
  // The allowance can reach twice the write buffer. An outage halves the allowance, so the whole
  // buffer is still usable afterwards.
  explicit FlushRate(uint64_t bufferBytes)
      : mostBytes_(std::max(kLeastBytes, 2 * static_cast<double>(bufferBytes))) {}

  void began(TimePoint now) {
    if (inFlight_++ == 0) measuredAt_ = now;
  }
  // `storedBytes` is 0 if the flush has failed.
  void ended(TimePoint now, uint64_t storedBytes) {
    --inFlight_;
    // A gap above kHorizon is probably an outage. An outage of any length halves the allowance.
    const Duration gap = std::min<Duration>(now - measuredAt_, kHorizon);
    measuredAt_ = now;
    // With b bytes after each gap, this converges to b / gap * kHorizon.
    const double kept = 1.0 * kHorizon / (kHorizon + gap);
    bytes_ =
        std::clamp((bytes_ + static_cast<double>(storedBytes)) * kept, kLeastBytes, mostBytes_);
  }
  [[nodiscard]] uint64_t allowanceBytes() const { return static_cast<uint64_t>(bytes_); }

 private:
  static constexpr Duration kHorizon = 10s;
  // Two of the largest messages, so that the link stays busy.
  static constexpr double kLeastBytes = 8 * kMiB;

  const double mostBytes_;
  double bytes_ = kLeastBytes;
  size_t inFlight_ = 0;
  TimePoint measuredAt_{};
};

}  // namespace cairn::client
