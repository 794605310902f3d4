// Limits the memory that all files of a mount together may hold as dirty data. Writers wait while
// usage is at or above the limit. While usage is below the limit, a write of any size is admitted,
// even if it raises the usage above the limit. Without this rule, a write larger than the limit
// would wait forever. One reactor thread.
#pragma once

#include <cstdint>
#include <functional>

#include "common/base/result.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

class DirtyBudget {
 public:
  DirtyBudget(Reactor& reactor, uint64_t limitBytes) : limit_(limitBytes), freed_(reactor) {}

  // Waits until there is room, or until `waived` returns true. Errors: kCanceled once `stop` is
  // set. Call wake() when `stop` or the result of `waived` may have changed. `waived` is also
  // checked after each kStall.
  Task<Result<void>> admit(Event& stop, std::function<bool()> waived) {
    if (idle_ != 0 && used_ >= limit_ / 2) onPressure();
    while (used_ >= limit_ && !waived()) {
      if (stop.isSet()) co_return fail(Errc::kCanceled, "unmounting");
      if (!co_await freed_.event().waitFor(kStall) && used_ >= limit_) stalled_ = true;
      if (idle_ != 0 && used_ >= limit_ / 2) onPressure();
    }
    co_return Result<void>{};
  }
  // take() adds one extent of size `bytes` to the usage, and give() subtracts one. takeIdle() and
  // giveIdle() do the same for the idle counters only (see idleBytes()).
  void take(uint64_t bytes) {
    used_ += bytes;
    ++usedExtents_;
  }
  void give(uint64_t bytes) {
    used_ -= bytes;
    --usedExtents_;
    stalled_ = false;
    freed_.fire();
    if (onFreed) onFreed();
  }
  void takeIdle(uint64_t bytes) {
    idle_ += bytes;
    ++idleExtents_;
  }
  void giveIdle(uint64_t bytes) {
    idle_ -= bytes;
    --idleExtents_;
  }
  void wake() { freed_.fire(); }

  // Whether the budget is used up, and nothing was freed during a writer's wait of kStall.
  [[nodiscard]] bool stalled() const { return stalled_; }
  [[nodiscard]] uint64_t usedBytes() const { return used_; }
  // The part of usedBytes() that is not yet queued for flushing.
  [[nodiscard]] uint64_t idleBytes() const { return idle_; }
  [[nodiscard]] uint64_t limitBytes() const { return limit_; }
  [[nodiscard]] uint64_t usedExtents() const { return usedExtents_; }
  [[nodiscard]] uint64_t idleExtents() const { return idleExtents_; }

  // Starts flushing idle data (see idleBytes()). admit() calls this hook if there is idle data and
  // at least half of the budget is used.
  std::function<void()> onPressure;
  std::function<void()> onFreed;  // called by give(); may be empty

 private:
  static constexpr Duration kStall = 1s;

  const uint64_t limit_;
  bool stalled_ = false;
  uint64_t used_ = 0;
  uint64_t idle_ = 0;
  uint64_t usedExtents_ = 0, idleExtents_ = 0;
  Pulse freed_;
};

}  // namespace cairn::client
