// The metrics of an embedded cluster's daemons (`cairn up --metrics`). The file DIR/metrics.json
// exists while the metrics are on. That file records the address, the port of each daemon, and the
// path of the *targets*: a file that lists the daemons for Prometheus' file-based discovery.
//
// All functions require the EmbeddedLock.
#pragma once

#include "tools/cairn/embedded.h"

namespace cairn::tools {

struct MetricsOptions {
  std::string address;  // "off", or the address to listen on; empty: as before
  std::string targets;  // the path of the targets; empty: as before (default: DIR/targets.json)
};

// Applies `asked`, and gives a port to each daemon of `e` that has none. Call it after each change
// of embedded.json or of the exports, before a new daemon starts. If `asked` is empty, a failure to
// write the targets is only printed. Errors: kBusy if running daemons would need another address.
Result<void> updateMetrics(const Embedded& e, const MetricsOptions& asked = {});

// The value of `metrics_listen` for the daemon called `name`; empty if the metrics are off.
Result<std::string> metricsListen(const Embedded& e, const std::string& name);

// The ports of all daemons; empty if the metrics are off, or their file is unreadable.
std::vector<uint16_t> metricsPorts(const Embedded& e);

}  // namespace cairn::tools
