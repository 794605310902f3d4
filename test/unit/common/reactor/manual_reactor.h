// A reactor for tests that depend on the order of events. Its clock moves only when the test
// advances it. The reactor handles no file descriptors, and runs offloaded work at once.
#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "common/reactor/sync.h"

namespace cairn {

class ManualReactor final : public Reactor, private Clock {
 public:
  Clock& clock() override { return *this; }
  void post(std::coroutine_handle<> h) override { ready_.push_back(h); }
  void offload(std::function<void()> work, Blocks /*on*/, Completion& done) override {
    work();
    ended_.push_back(&done);
  }

  // Starts `task` in the scope that this reactor keeps for tests.
  void start(Task<void> task) { scope_.spawn(std::move(task)); }
  [[nodiscard]] size_t running() const { return scope_.size(); }

  // Runs tasks until none is ready. Does not advance the clock.
  void settle() {
    while (!ready_.empty() || !ended_.empty()) {
      for (auto h : std::exchange(ready_, {})) h.resume();
      for (auto* c : std::exchange(ended_, {})) c->complete(0);
    }
  }
  // Advances the clock by `d` and fires the timers that are due. The tasks that they wake do not
  // run until settle().
  size_t passWithoutRunning(Duration d) {
    time_ += d;
    return fireTimers(time_);
  }
  void pass(Duration d) {
    passWithoutRunning(d);
    settle();
  }

 private:
  [[nodiscard]] TimePoint now() const override { return time_; }
  [[nodiscard]] WallNs wallNow() const override { return time_.time_since_epoch().count(); }

  TimePoint time_{std::chrono::hours(1)};
  std::vector<std::coroutine_handle<>> ready_;
  std::vector<Completion*> ended_;
  TaskScope scope_{*this};
};

}  // namespace cairn
