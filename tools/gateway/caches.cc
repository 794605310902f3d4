#include "tools/gateway/caches.h"

#include "client/core/cache_metrics.h"
#include "client/options/filesystem_options.h"

namespace cairn::gateway {

Result<void> configureCaches(const Config& config, bool onlyViews, client::Options& options) {
  const auto memory = [&](std::string_view name) {
    // The engines of views have caches of their own.
    return onlyViews && config.source(name) == "default" ? 32 * kMiB : config.bytes(name);
  };
  options.cacheBytes = memory("gateway.cache_bytes");
  options.writeBufferBytes = memory("gateway.write_buffer_bytes");
  options.metadataCacheBytes = config.bytes("gateway.metadata_cache");
  options.diskCache = config.text("gateway.disk_cache");
  options.diskCacheBytes = config.bytes("gateway.disk_cache_bytes");
  return client::readCacheKey(config.text("gateway.disk_cache_key"), options);
}

CacheProbe::CacheProbe(MetricsRegistry& metrics, client::Filesystem& fs)
    : metrics_(metrics), fs_(fs) {
  metrics_.beforeRender([this] { client::publishCacheMetrics(metrics_, "gateway", fs_); });
}

}  // namespace cairn::gateway
