#include "tools/gateway/caches.h"

#include "client/core/client_stats.h"
#include "client/disk_cache/stats.h"
#include "tools/gateway/cache_key.h"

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
  return readCacheKey(config.text("gateway.disk_cache_key"), options);
}

CacheProbe::CacheProbe(MetricsRegistry& metrics, client::Filesystem& fs)
    : metrics_(metrics), fs_(fs) {
  metrics_.beforeRender([this] { publish(); });
}

void CacheProbe::publish() {
  const auto cache = [this](const char* name, uint64_t hits, uint64_t misses, uint64_t used) {
    const std::string label = metricLabel("cache", name);
    metrics_.counter("gateway_cache_hit_bytes", "Data found in the cache", label) = hits;
    metrics_.counter("gateway_cache_miss_bytes", "Data not found in the cache", label) = misses;
    metrics_.gauge(
        "gateway_cache_used_bytes", "Data that the cache holds",
        [used] { return static_cast<double>(used); }, label);
  };
  const client::ClientStats memory = fs_.stats();
  cache("memory", memory.hitBytes, memory.missBytes, memory.cachedBytes);
  const client::DiskCacheStats& disk = fs_.diskCacheStats();
  if (disk.sizeBytes == 0) return;
  cache("disk", disk.hitBytes, disk.missBytes, disk.usedBytes);
  metrics_.counter("gateway_disk_cache_errors", "Failed I/O and wrong checksums") = disk.errors;
}

}  // namespace cairn::gateway
