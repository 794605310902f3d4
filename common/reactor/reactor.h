// The event loop. Each reactor belongs to one thread, and reactors share no state. Sockets, disks,
// timers and the FUSE descriptor of a thread are driven by one Reactor, and all coroutines of that
// thread run on it. Two implementations: UringReactor (the kernel) and sim::SimReactor (simulated
// time, see common/sim). No function here may be called from another thread.
#pragma once

#include <coroutine>
#include <functional>
#include <map>

#include "common/base/units.h"
#include "common/reactor/clock.h"
#include "common/reactor/task.h"

namespace cairn {

// Receives the result of an asynchronous operation. When the operation ends, the reactor's loop
// calls complete() once, never from inside the call that submitted the operation. `result` is the
// kernel's result: >= 0, or -errno. The Completion must live until complete() is called.
class Completion {
 public:
  virtual void complete(int64_t result) = 0;

 protected:
  ~Completion() = default;
};

// A one-shot timer, owned by the waiting code. The destructor disarms the timer.
class Timer {
 public:
  explicit Timer(class Reactor& reactor) : reactor_(reactor) {}
  virtual ~Timer();
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  void arm(TimePoint when);
  void disarm();
  [[nodiscard]] bool armed() const { return armed_; }
  virtual void fire() = 0;  // called from the loop, after the timer is disarmed

 private:
  friend class Reactor;
  Reactor& reactor_;
  std::multimap<TimePoint, Timer*>::iterator position_;
  bool armed_ = false;
};

// The two kinds of blocking work for Reactor::offload():
//   - kHere: the work waits for local disks and processors.
//   - kElsewhere: the work waits for other machines, as a name lookup does. Such work may take
//     arbitrarily long, but it never delays work of the kind kHere.
enum class Blocks : uint8_t { kHere, kElsewhere };

class Reactor {
 public:
  virtual ~Reactor() = default;
  [[nodiscard]] virtual Clock& clock() = 0;
  // True if the reactor runs without io_uring, which is slower.
  [[nodiscard]] virtual bool emulated() const { return false; }
  // Resumes `h` from the loop, in the order of posting, after the running coroutine has suspended.
  virtual void post(std::coroutine_handle<> h) = 0;
  // Runs `work` on a small pool of threads (in simulation: inline, at once). Then the loop calls
  // done.complete(). Use this for work that blocks, such as syncing or opening LevelDB, or
  // compressing much data. `work` must not touch the reactor's state.
  virtual void offload(std::function<void()> work, Blocks on, Completion& done) = 0;

  [[nodiscard]] TimePoint now() { return clock().now(); }
  [[nodiscard]] WallNs wallNow() { return clock().wallNow(); }

 protected:
  // For implementations: the armed timers in order of time. Timers with the same deadline fire in
  // the order in which they were armed.
  std::multimap<TimePoint, Timer*> timers_;
  // Removes and fires every timer due at `now`. Returns how many fired.
  size_t fireTimers(TimePoint now);

 private:
  friend class Timer;
};

// `co_await sleepFor(reactor, 10ms)`. The sleep cannot be interrupted. If a shutdown must end the
// wait, use Event::waitFor.
Task<void> sleepFor(Reactor& reactor, Duration duration);

// `co_await offloaded(reactor, [..] { ... })`: the lambda runs to completion on a pool thread. If
// the lambda throws, `co_await` rethrows the exception.
Task<void> offloaded(Reactor& reactor, std::function<void()> work, Blocks on = Blocks::kHere);

}  // namespace cairn
