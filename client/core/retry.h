// Backoff between the attempts of one operation: 20 ms, doubling up to 1 s. Jitter keeps clients
// that lost the same daemon from all retrying at the same instant. One reactor thread; lives in the
// operation's coroutine frame.
#pragma once

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/reactor/sync.h"

namespace cairn::client {

class Retry {
 public:
  // `what` names the daemon that the operation waits for, in log and error messages. It must be a
  // string literal. The operation gives up after `patience`; 0 = never. Setting `stop` ends the
  // wait in pause(), unless pause() was given `early`.
  Retry(Env& env, Event& stop, Duration patience, const char* what);

  // Waits after an attempt failed with `why`. If `early` is given, the wait ends when `early` is
  // set, and not when `stop` is set. So the owner of `early` must also set it when stopping.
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
