// For long work on the reactor's thread.
#pragma once

#include "common/reactor/sync.h"

namespace cairn::mds {

// Lets the reactor read its sockets. After a plain yield(), it may resume the caller many times
// before it does that.
inline auto yieldToNetwork(Reactor& reactor) {
  return sleepFor(reactor, 100us);
}

}  // namespace cairn::mds
