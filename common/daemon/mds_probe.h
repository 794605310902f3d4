// Tells whether an MDS answers, for the /healthz of a daemon that is a client of the filesystem. A
// client's own requests cannot tell, because they wait until the MDS is back. One reactor thread.
// Call close() before the object is destroyed.
#pragma once

#include <memory>
#include <vector>

#include "common/reactor/sync.h"
#include "common/wire/rpc.h"

namespace cairn {

class MdsProbe {
 public:
  // `env` must outlive the probe.
  MdsProbe(Env& env, const std::vector<Endpoint>& servers);

  // Sends a small request every second, until close().
  void start() { scope_.spawn(run()); }
  Task<void> close();
  // Fails if no server answered the last request. Succeeds until the first request has ended.
  [[nodiscard]] Result<void> health() const { return health_; }

 private:
  Task<void> run();
  Task<Result<void>> ask();

  std::vector<std::unique_ptr<RpcClient>> servers_;
  Result<void> health_;
  Event closed_;
  TaskScope scope_;
};

}  // namespace cairn
