#include "client/fuse/mount_probe.h"

#include "client/core/cache_metrics.h"
#include "client/core/client_stats.h"
#include "client/core/throttle.h"
#include "client/fuse/edge.h"

namespace cairn::client {

MountProbe::MountProbe(MetricsRegistry& metrics, uint64_t restarts) : metrics_(metrics) {
  metrics_.counter("mount_restarts", "Restarts after a crash of the mount's process") = restarts;
  metrics_.beforeRender([this] { publish(); });
}

Result<void> MountProbe::health() const {
  if (fs == nullptr) return fail(Errc::kUnavailable, "not mounted");
  return fs->health();
}

void MountProbe::setGauge(const char* name, const char* help, auto value, std::string labels) {
  metrics_.gauge(name, help, [value] { return static_cast<double>(value); }, std::move(labels));
}

void MountProbe::publish() {
  setGauge("healthy", "1 if a metadata server answers the mount", health() ? 1 : 0);
  const std::chrono::duration<double> wait = edge != nullptr ? edge->longestWait() : Duration{};
  setGauge("mount_oldest_request_seconds",
           "Age of the oldest request, other than a wait for a lock", wait.count());
  if (fs == nullptr) return;
  const ClientStats s = fs->stats();
  metrics_.counter("mount_read_bytes", "Data read, except from the page cache") = s.readBytes;
  metrics_.counter("mount_written_bytes", "Data written") = s.writtenBytes;
  metrics_.counter("mount_lost_sessions", "Sessions that have expired") = s.lostSessions;
  metrics_.counter("mount_lost_writes", "Failures to store buffered changes") = s.lostWrites;
  setGauge("mount_buffered_bytes", "Memory of writes that are not stored yet", s.bufferedBytes);
  publishCacheMetrics(metrics_, "mount", *fs);
  publishLimits();
}

void MountProbe::publishLimits() {
  const auto limit = [this](const char* name, const LimitStats& s) {
    const std::string label = metricLabel("limit", name);
    metrics_.counter("mount_limit_wait_seconds", "Time that requests have waited for the limit",
                     label) = s.waitedUs / 1'000'000;
    setGauge("mount_limit_waiting", "Requests that wait for the limit", s.waiting, label);
  };
  const ThrottleStats data = fs->throttle().stats();
  limit("read", data.read);
  limit("write", data.write);
  limit("iops", data.requests);
  limit("metadata", fs->throttle().moreStats().metadata);
}

}  // namespace cairn::client
