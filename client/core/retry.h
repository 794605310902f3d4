// Backoff between the attempts of one operation: 20 ms, doubling up to 1 s. Each wait is shortened
// by a random amount, so that clients that lost the same daemon do not all retry at the same
// instant. One reactor thread. The object lives in the operation's coroutine frame.
#pragma once

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/reactor/sync.h"

namespace cairn::client {

class Retry {
 public:
  // `what` is the name of the daemon that the operation waits for. It appears in log and error
  // messages, and must be a string literal. The operation gives up after `patience`; 0 = never.
  // For `stop`, see pause().
  Retry(Env& env, Event& stop, Duration patience, const char* what);

  // Waits after an attempt failed with `why`. One event can cut the wait short: `early` if it is
  // given, otherwise `stop`. So the owner of `early` must set `early` whenever `stop` is set.
  // Errors: kCanceled when stopping; kIo, with `why` in its text, once `patience` has run out.
  Task<Result<void>> pause(Error why, Event* early = nullptr);
  // The timeout of the next attempt: `usual`, or the remaining patience if that is shorter.
  [[nodiscard]] Duration limit(Duration usual) const;

 private:
  Env& env_;
  Event& stop_;
  const Duration patience_;
  const char* what_;
  const TimePoint started_;
  Duration next_;
  bool told_ = false;
};

}  // namespace cairn::client
