// Limits a rate, on the reactor's clock. Tokens accrue at that rate, and an idle bucket saves at
// most the tokens that accrue in the time kBurst. A request gets all its tokens before it runs, so
// a large one cannot exceed the rate.
//
// The requests of one file are served in order of arrival, and files take turns. The kernel's
// read-ahead looks like any other read, and queues many MiB. Because files take turns, a read of
// another file waits for only one of the read-ahead requests.
// One reactor thread. Before destruction, set the rate to 0 and let the waiters end.
#pragma once

#include <functional>
#include <map>

#include "client/core/rate_limits.h"
#include "client/core/wait_line.h"
#include "common/base/ids.h"

namespace cairn::client {

class TokenBucket {
 public:
  static constexpr Duration kBurst = 100ms;
  // How often a waiter checks whether it has become exempt, or was canceled.
  static constexpr Duration kCheckEvery = 250ms;

  explicit TokenBucket(Reactor& reactor) : reactor_(reactor) {}
  TokenBucket(const TokenBucket&) = delete;
  TokenBucket& operator=(const TokenBucket&) = delete;

  // 0 means no limit. The new rate applies at once, also to waiters.
  void setRate(uint64_t perSec);
  [[nodiscard]] uint64_t rate() const { return stats_.perSec; }
  // The tokens that take() would give without a wait; UINT64_MAX without a limit.
  [[nodiscard]] uint64_t spare();
  // Waits for `tokens`. If `exempt` returns true meanwhile, returns without taking any.
  // Errors: kCanceled if the task's cancellation flag is set (task.h).
  Task<Result<void>> take(uint64_t tokens, InodeId file, std::function<bool()> exempt);
  [[nodiscard]] const LimitStats& stats() const { return stats_; }

 private:
  // Billionths of a token, so that each nanosecond adds a whole number.
  __extension__ using Credit = unsigned __int128;
  static constexpr Credit kToken = 1'000'000'000;

  [[nodiscard]] Credit burst() const;
  void refill();
  Task<Result<void>> waitInLine(Credit cost, WaitLine& ofFile, std::function<bool()> exempt);

  Reactor& reactor_;
  Credit credit_ = 0;
  Credit savingFor_ = 0;  // the cost of the request whose turn it is
  TimePoint refilledAt_{};
  std::map<InodeId, WaitLine> files_;  // the waiting requests of each file
  WaitLine turns_;                     // the first request of each file
  LimitStats stats_;
};

}  // namespace cairn::client
