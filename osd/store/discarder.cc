#include "osd/store/discarder.h"

#include <algorithm>
#include <utility>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"

namespace cairn::osd {

namespace {
constexpr uint64_t kMarkBlocks = kMiB / kBlockSize, kRegionBlocks = 64 * kMarkBlocks;
// The smallest allocation unit of LVM's thin pools. A shorter run is not worth a request.
constexpr uint64_t kLeastDiscardBlocks = 64 * kKiB / kBlockSize;
// Lets the reactor do other work, even if a region needed no request.
constexpr Duration kRegionPause = 100us;
}  // namespace

Discarder::Discarder(Env& env, File& file, const Superblock& layout, const Allocator& allocator,
                     BlockGuard& guard, Event& stop)
    : env_(env),
      file_(file),
      layout_(layout),
      allocator_(allocator),
      guard_(guard),
      stop_(stop),
      firstBlock_(layout.dataOffset / kBlockSize),
      marks_(roundUp(firstBlock_ + layout.dataBlocks, kRegionBlocks) / kRegionBlocks),
      discardedBytes_(env.metrics.counter("osd_discarded_bytes",
                                          "Free space that was reported to the device.")) {
  freed({0, layout.dataBlocks});
}

PhysRun Discarder::placesOf(size_t region) const {
  const PhysBlock start = std::max(region * kRegionBlocks, firstBlock_) - firstBlock_;
  return {start, (region + 1) * kRegionBlocks - firstBlock_ - start};
}

uint64_t Discarder::marksOf(PhysRun run) const {
  const uint64_t first = (firstBlock_ + run.start) % kRegionBlocks, last = first + run.count - 1;
  return (UINT64_MAX << (first / kMarkBlocks)) & (UINT64_MAX >> (63 - last / kMarkBlocks));
}

void Discarder::freed(PhysRun run) {
  while (run.count != 0) {
    const uint64_t block = firstBlock_ + run.start;
    const uint64_t count = std::min(run.count, kRegionBlocks - block % kRegionBlocks);
    marks_[block / kRegionBlocks] |= marksOf({run.start, count});
    run = {run.start + count, run.count - count};
  }
}

Task<void> Discarder::run(Duration pause) {
  do {
    const auto swept = co_await sweep();
    if (!swept) {
      env_.log.warning("osd.discard has no effect in this run",
                       {{"reason", swept.error().message}});
      co_return;
    }
  } while (!co_await stop_.waitFor(pause));
}

Task<Result<void>> Discarder::sweep() {
  for (size_t region = 0; region < marks_.size(); ++region) {
    if (marks_[region] == 0) continue;
    CO_TRY(co_await sweepRegion(region));
    if (co_await stop_.waitFor(kRegionPause)) break;
  }
  co_return {};
}

// A request covers a whole free run, including the parts that were discarded before. A device frees
// an allocation unit only if one request covers it.
Task<Result<void>> Discarder::sweepRegion(size_t region) {
  const uint64_t marks = std::exchange(marks_[region], 0);
  for (const PhysRun run : allocator_.freeRunsIn(placesOf(region))) {
    if (run.count < kLeastDiscardBlocks || (marksOf(run) & marks) == 0) continue;
    if (!guard_.borrow(run)) {
      freed(run);  // a write has taken a part meanwhile; the next sweep finds the rest
      continue;
    }
    const TimePoint began = env_.reactor.now();
    auto done = co_await file_.discard(layout_.offsetOf(run.start), run.count * kBlockSize);
    guard_.giveBack(run);
    CO_TRY(done);
    discardedBytes_ += run.count * kBlockSize;
    // Some devices serve nothing else during a discard, so leave them half of the time.
    if (co_await stop_.waitFor(env_.reactor.now() - began)) break;
  }
  co_return {};
}

}  // namespace cairn::osd
