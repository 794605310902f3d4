// The port on which a mount serves its metrics. One reactor thread.
#pragma once

#include <optional>

#include "common/metrics/http.h"

namespace cairn::tools {

// Whether a server could listen at `at` now. `flags` are those of getaddrinfo(3). May block.
bool canListen(const Endpoint& at, int flags = 0);

class MetricsPort {
 public:
  // Without an address, the object does nothing. `env` must outlive it.
  MetricsPort(Env& env, std::optional<Endpoint> at, std::function<Result<void>()> health);

  // For a new mount. Errors: those of Network::listen().
  Result<void> open();
  // For a reloaded or restarted mount. Returns at once. If the port is taken, keeps trying in the
  // background.
  void openWhenFree();
  // Call before the destructor, unless open() has failed.
  Task<void> close();

 private:
  Task<void> awaitPort();

  Env& env_;
  const std::optional<Endpoint> at_;
  std::optional<MetricsServer> server_;
  Event closing_{env_.reactor};
  TaskScope scope_{env_.reactor};
};

}  // namespace cairn::tools
