#include "client/core/read_pattern.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn::client {

namespace {
// How far from the frontier a read may lie and still belong to the run.
constexpr uint64_t kSlack = 2 * kMiB;
// A reader is taken for sequential after so many bytes.
constexpr uint64_t kConvinced = 128 * kKiB;
constexpr uint64_t kLongStream = 16 * kMiB, kBehind = kSlack + kMiB;
}  // namespace

ReadPattern::Plan ReadPattern::next(uint64_t offset, uint64_t length, uint64_t size,
                                    uint64_t maxAhead) {
  bool continues = offset <= frontier_ + std::min(kSlack, run_) && offset + kSlack >= frontier_;
  if (continues) {
    run_ += length;
    frontier_ = std::max(frontier_, offset + length);
  } else {
    run_ = length;
    spentTo_ = 0;
    frontier_ = offset + length;
  }
  Plan plan;
  plan.newRun = !continues;
  if (size <= kSmallFile) {
    plan.wholePieces = true;
  } else if (continues && run_ >= kConvinced) {
    plan.wholePieces = true;
    plan.aheadTo = std::min(size, frontier_ + std::min(maxAhead, 2 * run_));
    if (run_ > kLongStream && offset > kBehind + kMiB) {
      plan.spentTo = roundDown(offset - kBehind, kMiB);
      plan.spentFrom = spentTo_ == 0 ? plan.spentTo - kMiB : std::min(spentTo_, plan.spentTo);
      spentTo_ = std::max(spentTo_, plan.spentTo);
    }
  }
  return plan;
}

}  // namespace cairn::client
