// The metrics of a Filesystem's data caches. One reactor thread.
#pragma once

#include "client/core/filesystem.h"
#include "common/metrics/metrics.h"

namespace cairn::client {

// Copies the present figures into metrics whose names begin with `program`, such as "mount".
void publishCacheMetrics(MetricsRegistry& metrics, const std::string& program, Filesystem& fs);

}  // namespace cairn::client
