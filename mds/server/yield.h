// For long work on the reactor's thread.
#pragma once

#include "common/reactor/sync.h"

namespace cairn::mds {

// Sleeps for `rest`, so that the reactor reads its sockets. Plain yield() is not enough: a loop
// that calls yield() runs many times before the reactor reads a socket. Any `rest` above 0 lets the
// reactor read. If the loop's steps are short, pass a short `rest`.
inline auto yieldToNetwork(Reactor& reactor, Duration rest = 100us) {
  return sleepFor(reactor, rest);
}

}  // namespace cairn::mds
