#include "client/core/cache_metrics.h"

#include "client/core/client_stats.h"
#include "client/disk_cache/stats.h"

namespace cairn::client {

void publishCacheMetrics(MetricsRegistry& metrics, const std::string& program, Filesystem& fs) {
  const auto cache = [&](const char* name, uint64_t hits, uint64_t misses, uint64_t used) {
    const std::string label = metricLabel("cache", name);
    metrics.counter(program + "_cache_hit_bytes", "Data found in the cache", label) = hits;
    metrics.counter(program + "_cache_miss_bytes", "Data not found in the cache", label) = misses;
    metrics.gauge(
        program + "_cache_used_bytes", "Data that the cache holds",
        [used] { return static_cast<double>(used); }, label);
  };
  const ClientStats memory = fs.stats();
  cache("memory", memory.hitBytes, memory.missBytes, memory.cachedBytes);
  const DiskCacheStats& disk = fs.diskCacheStats();
  if (disk.sizeBytes == 0) return;
  cache("disk", disk.hitBytes, disk.missBytes, disk.usedBytes);
  metrics.counter(program + "_disk_cache_errors", "Failed I/O and wrong checksums") = disk.errors;
}

}  // namespace cairn::client
