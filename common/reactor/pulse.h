// The condition variable of a reactor. fire() wakes all current waiters. Later waiters wait for the
// next fire(). Waiters check their condition in a loop.
#pragma once

#include "common/reactor/sync.h"

namespace cairn {

// `co_await yield(reactor)` moves the calling coroutine to the end of the reactor's queue.
inline auto yield(Reactor& reactor) {
  struct Awaiter {
    Reactor& r;
    bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> h) const { r.post(h); }
    void await_resume() const {}
  };
  return Awaiter{reactor};
}

class Pulse {
 public:
  explicit Pulse(Reactor& reactor) : event_(reactor) {}
  void fire() {
    event_.set();
    event_.reset();
  }
  Task<void> wait() { return event_.wait(); }
  // Pass this event to Retry::pause(). A call of fire() then ends that pause early.
  [[nodiscard]] Event& event() { return event_; }

 private:
  Event event_;
};

}  // namespace cairn
