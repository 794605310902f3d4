// For long work on the reactor's thread.
#pragma once

#include "common/reactor/sync.h"

namespace cairn::mds {

// Lets the reactor read its sockets. A loop that calls plain yield() runs many times before the
// reactor reads one.
inline auto yieldToNetwork(Reactor& reactor) {
  return sleepFor(reactor, 100us);
}

}  // namespace cairn::mds
