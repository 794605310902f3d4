// The reactor of one simulated process. All code of the process runs inside run(), the reactor's
// loop. SimWorld calls run() from its event queue. While the process is paused (as by SIGSTOP), its
// work waits in a queue and keeps its order.
#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "common/reactor/reactor.h"

namespace cairn::sim {

class SimWorld;

// Simulated time as one process sees it, with an optional wall clock offset and drift.
class SimClock final : public Clock {
 public:
  SimClock(const SimWorld& world, Duration wallOffset, int64_t driftPpm)
      : world_(world), wallOffset_(wallOffset), driftPpm_(driftPpm) {}
  [[nodiscard]] TimePoint now() const override;
  [[nodiscard]] WallNs wallNow() const override;
  // Converts the process's time `local` to the world's time.
  [[nodiscard]] TimePoint worldTime(TimePoint local) const;
  void setWallOffset(Duration offset) { wallOffset_ = offset; }

 private:
  const SimWorld& world_;
  Duration wallOffset_;
  int64_t driftPpm_;
};

class SimReactor final : public Reactor {
 public:
  SimReactor(SimWorld& world, uint64_t nodeId, Duration wallOffset, int64_t driftPpm);

  [[nodiscard]] Clock& clock() override { return clock_; }
  [[nodiscard]] SimClock& simClock() { return clock_; }
  void post(std::coroutine_handle<> h) override;
  // Runs `work` at once. Completes `done` after a random delay of 1 to 2 times `offloadLatency`.
  void offload(std::function<void()> work, Blocks on, Completion& done) override;
  // Queues `f` to be called from the loop. call() and post() share one FIFO queue.
  void call(std::function<void()> f);

  void pause() { paused_ = true; }
  void resume();
  [[nodiscard]] bool paused() const { return paused_; }
  // Schedules a wake-up for the earliest timer. Call this after arming a timer outside the loop.
  void noteTimers();

  Duration offloadLatency = 50us;

 private:
  struct Item {
    std::coroutine_handle<> handle;
    std::function<void()> call;  // runs if `handle` is null
  };
  void schedule();
  void run();

  SimWorld& world_;
  const uint64_t nodeId_;
  SimClock clock_;
  std::deque<Item> ready_;
  // The time, by the world's clock, of the earliest wake-up that this reactor has scheduled.
  std::optional<TimePoint> wakeAt_;
  bool scheduled_ = false;
  bool paused_ = false;
};

}  // namespace cairn::sim
