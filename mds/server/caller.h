// Ties a waiting request to its connection, so that closing the connection ends the wait. One
// reactor thread.
//
// A request may wait for a name or a lease that another client holds. Once the request's connection
// closes, the reply cannot be delivered. The wait must then end. Otherwise the clients could
// deadlock:
//  - The MDS accepts the client's next connection only after all requests of the old connection
//    have ended (common/wire/PROTOCOL.md).
//  - Until then the client cannot return its leases, and other clients may be waiting for those
//    leases.
#pragma once

#include <coroutine>
#include <functional>
#include <list>

#include "common/base/assert.h"
#include "common/base/result.h"
#include "common/reactor/reactor.h"
#include "common/reactor/task.h"

namespace cairn::mds {

class Wait;

// Represents one connection. It must outlive the waits of that connection's requests.
class Caller {
 public:
  Caller() = default;
  ~Caller() { CAIRN_ASSERT(waits_.empty(), "a caller outlives what waits for it"); }
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // Called when the connection closes. Wakes all waits and prevents new ones.
  void leave();
  // Errors: kUnavailable (the connection is closed), kBusyTryLater (kMaxWaits is reached).
  [[nodiscard]] Result<void> mayWait() const;
  [[nodiscard]] bool gone() const { return gone_; }

  // Maximum number of waits per connection. It is far below the number of requests that a
  // connection may have in flight (RpcLimits::maxInFlight). So there is always room for a request
  // that unblocks another client, such as the return of a lease. Such a request never waits for
  // another client itself.
  static constexpr size_t kMaxWaits = 1024;

  // StateMachine::nextGarbage() at the caller's last listing of the backup files; 0 before any.
  uint64_t garbageInBackup = 0;

 private:
  friend class Wait;
  std::list<Wait*> waits_;
  bool gone_ = false;
};

// `co_await wait` suspends until wake() or until the connection closes (Caller::leave()). Wakeups
// may be spurious, so recheck the condition. One coroutine may await the same Wait repeatedly.
class Wait {
 public:
  Wait(Reactor& reactor, Caller& caller) : reactor_(reactor), caller_(caller) {}
  ~Wait() { CAIRN_ASSERT(!handle_, "a wait outlives its waiter"); }
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

  // If a coroutine is waiting, schedules it to resume from the event loop.
  void wake();

  [[nodiscard]] bool await_ready() const { return caller_.gone_; }
  void await_suspend(std::coroutine_handle<> h);
  void await_resume();

 private:
  Reactor& reactor_;
  Caller& caller_;
  std::coroutine_handle<> handle_;
  std::list<Wait*>::iterator position_;
  bool posted_ = false;
};

// A set of requests, each of which waits for its own condition. The set must outlive the requests.
class Waiters {
 public:
  explicit Waiters(Reactor& reactor) : reactor_(reactor) {}

  // Calls `done` now and after each wake(), until it returns true. Errors: see Caller::mayWait().
  Task<Result<void>> until(Caller& caller, std::function<bool()> done);
  // Call when a condition may have become true.
  void wake() {
    for (Wait* wait : waits_) wait->wake();
  }

 private:
  Reactor& reactor_;
  std::list<Wait*> waits_;
};

}  // namespace cairn::mds
