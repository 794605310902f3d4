// Copies the figures of a mount to Env::metrics before each scrape (cairn-monitoring(7)). It reads
// only this process's memory, so it works while the mount waits for servers. One reactor thread.
#pragma once

#include "common/base/result.h"
#include "common/metrics/metrics.h"

namespace cairn::client {

class Filesystem;
class FuseEdge;

class MountProbe {
 public:
  // `metrics` must outlive this object. `restarts`: the crashes that the mount has survived.
  MountProbe(MetricsRegistry& metrics, uint64_t restarts);
  ~MountProbe() { metrics_.beforeRender({}); }
  MountProbe(const MountProbe&) = delete;
  MountProbe& operator=(const MountProbe&) = delete;

  [[nodiscard]] Result<void> health() const;

  // runMount() sets each of these pointers for as long as its target exists.
  Filesystem* fs = nullptr;
  const FuseEdge* edge = nullptr;

 private:
  void publish();
  void publishLimits();
  void setGauge(const char* name, const char* help, auto value, std::string labels = {});

  MetricsRegistry& metrics_;
};

}  // namespace cairn::client
