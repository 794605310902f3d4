// For long work on the reactor's thread.
#pragma once

#include "common/reactor/sync.h"

namespace cairn::mds {

// Lets the reactor read its sockets. A loop that calls plain yield() runs many times before the
// reactor reads one. Any `rest` above 0 has that effect; a loop of short steps needs a short rest.
inline auto yieldToNetwork(Reactor& reactor, Duration rest = 100us) {
  return sleepFor(reactor, rest);
}

}  // namespace cairn::mds
