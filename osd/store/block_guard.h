// Delays the reuse of freed blocks. Operations may be in flight when a block is freed. The block is
// reused only after all these operations have ended. The delay prevents two errors:
//  - A read could return the data of the block's new owner.
//  - A deferred write could overwrite the new owner's data. A *deferred write* is logged first, and
//    written to its block later.
// One reactor thread.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "common/reactor/sync.h"
#include "osd/store/allocator.h"

namespace cairn::osd {

class BlockGuard final : private Timer {
 public:
  BlockGuard(Reactor& reactor, Allocator& allocator)
      : Timer(reactor), clock_(reactor.clock()), allocator_(allocator), released_(reactor) {}

  // Freeing one run of blocks takes microseconds, and removing a disk image can free millions of
  // runs. So after every kRunsAtOnce runs, the guard lets the reactor do other work. A timer then
  // resumes the freeing.
  static constexpr size_t kRunsAtOnce = 256;

  // Held for the duration of I/O on data blocks.
  class Ticket {
   public:
    Ticket() = default;
    Ticket(Ticket&& o) noexcept : guard_(std::exchange(o.guard_, nullptr)), epoch_(o.epoch_) {}
    Ticket& operator=(Ticket&& o) noexcept {
      Ticket old(std::move(*this));
      guard_ = std::exchange(o.guard_, nullptr);
      epoch_ = o.epoch_;
      return *this;
    }
    ~Ticket() {
      if (guard_) guard_->leave(epoch_);
    }

   private:
    friend class BlockGuard;
    Ticket(BlockGuard* guard, uint64_t epoch) : guard_(guard), epoch_(epoch) {}
    BlockGuard* guard_ = nullptr;
    uint64_t epoch_ = 0;
  };

  [[nodiscard]] Ticket enter() {
    ++active_[epoch_];
    return {this, epoch_};
  }

  // *Retires* freed runs. The runs wait for the tickets that are held at the time of this call.
  // When all these tickets have been released, the runs go back to the allocator.
  void retire(const std::vector<PhysRun>& runs) {
    if (runs.empty()) return;
    for (const PhysRun& run : runs) retiredBlocks_ += run.count;
    retired_.emplace_back(epoch_++, runs);
    release();
  }

  // Takes a free run out of the allocator until giveBack(). Meanwhile the run counts as retired, so
  // a write that needs the space waits for it. Returns false if a part of the run is not free.
  [[nodiscard]] bool borrow(PhysRun run) {
    if (!allocator_.remove(run)) return false;
    retiredBlocks_ += run.count;
    return true;
  }
  void giveBack(PhysRun run) {
    allocator_.add(run);
    retiredBlocks_ -= run.count;
    released_.set();
  }

  // `observer` is called for each freed run that has gone back to the allocator.
  void onRelease(std::function<void(PhysRun)> observer) { observer_ = std::move(observer); }

  [[nodiscard]] uint64_t retiredBlocks() const { return retiredBlocks_; }
  // Waits until some retired blocks are free. Requires: there are retired blocks.
  Task<void> someReleased() {
    released_.reset();
    co_await released_.wait();
  }

 private:
  void leave(uint64_t epoch) {
    auto it = active_.find(epoch);
    if (--it->second > 0) return;
    active_.erase(it);
    release();
  }
  void release() {
    if (armed()) return;
    size_t budget = kRunsAtOnce;
    while (!retired_.empty() &&
           (active_.empty() || retired_.front().first < active_.begin()->first)) {
      if (budget == 0) return arm(clock_.now() + 100us);
      std::vector<PhysRun>& runs = retired_.front().second;
      for (; budget > 0 && !runs.empty(); --budget, runs.pop_back()) {
        allocator_.add(runs.back());
        if (observer_) observer_(runs.back());
        retiredBlocks_ -= runs.back().count;
      }
      if (runs.empty()) retired_.pop_front();
      released_.set();
    }
  }
  void fire() override { release(); }

  Clock& clock_;
  Allocator& allocator_;
  std::function<void(PhysRun)> observer_;
  Event released_;
  uint64_t epoch_ = 0;
  std::map<uint64_t, uint32_t> active_;  // number of held tickets, by `epoch_` at their enter()
  std::deque<std::pair<uint64_t, std::vector<PhysRun>>> retired_;
  uint64_t retiredBlocks_ = 0;
};

}  // namespace cairn::osd
