// The settings and the metrics of the gateway's caches. One reactor thread.
#pragma once

#include "client/core/filesystem.h"
#include "common/config/config.h"
#include "common/metrics/metrics.h"

namespace cairn::gateway {

// `onlyViews`: the gateway serves no files.
// Errors: those of reading the disk cache's key.
Result<void> configureCaches(const Config& config, bool onlyViews, client::Options& options);

// Copies the figures of the caches to `metrics` before each scrape. The arguments must outlive it.
class CacheProbe {
 public:
  CacheProbe(MetricsRegistry& metrics, client::Filesystem& fs);
  ~CacheProbe() { metrics_.beforeRender({}); }
  CacheProbe(const CacheProbe&) = delete;
  CacheProbe& operator=(const CacheProbe&) = delete;

 private:
  MetricsRegistry& metrics_;
  client::Filesystem& fs_;
};

}  // namespace cairn::gateway
