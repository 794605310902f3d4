// Counters, gauges and latency histograms, shown in Prometheus text format (version 0.0.4). Each
// daemon has one registry. Update and render the metrics only on the reactor's thread. A component
// registers each metric once and keeps a reference to it, so metric names do not appear in the
// component's logic. See common/metrics/http.h for the server that shows the metrics.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/base/units.h"
#include "common/reactor/clock.h"

namespace cairn {

// Counts durations in exponential buckets from 1 us to 113 s. There are four buckets per power of
// two, so each bucket's bound is 19 % above the previous bound. Quantiles are therefore accurate to
// within 19 %. Durations above 113 s count in the last bucket.
class LatencyHistogram {
 public:
  void record(Duration d);
  [[nodiscard]] uint64_t count() const { return count_; }
  [[nodiscard]] double sumSeconds() const { return static_cast<double>(sumNs_) / 1e9; }
  // Upper bound of the bucket that holds the q-quantile, in seconds; 0 when nothing was recorded.
  [[nodiscard]] double quantileSeconds(double q) const;

  static constexpr size_t kBuckets = 108;
  // The number of recorded durations in bucket `i`.
  [[nodiscard]] uint64_t inBucket(size_t i) const { return buckets_[i]; }
  // The inclusive upper bound of bucket `i`.
  [[nodiscard]] static double boundSeconds(size_t i);

 private:
  std::array<uint64_t, kBuckets> buckets_{};
  uint64_t count_ = 0;
  uint64_t sumNs_ = 0;
};

// Count, errors and latency of one kind of operation.
struct OpMetrics {
  uint64_t errors = 0;
  LatencyHistogram latency;  // latency.count() is the number of completed operations
  uint64_t inFlight = 0;
};

// Formats an escaped `key="value"` label for counter() and gauge(). Join several with a comma.
std::string metricLabel(std::string_view key, std::string_view value);

class MetricsRegistry {
 public:
  // Returns the counter `cairn_<name>_total`. `labels` must already be formatted (`op="read"`).
  // References stay valid for the registry's life; the same name and labels give the same counter.
  uint64_t& counter(std::string name, std::string help, std::string labels = {});
  // Registers the gauge `cairn_<name>`. render() calls `sample` to get the gauge's value. `sample`
  // must stay callable until the registry is destroyed, or until another gauge() call with the same
  // name and labels replaces it.
  void gauge(std::string name, std::string help, std::function<double()> sample,
             std::string labels = {});
  // Removes the gauge `cairn_<name>` with all its labels, for example to forget a removed pool.
  void removeGauge(const std::string& name) { gauges_.erase(name); }
  // Sets the callback that runs at the start of each render(). Replaces any earlier callback.
  // `update` may set and remove gauges, so that several gauges share one computation. `update` must
  // stay callable until it is replaced or the registry is destroyed.
  void beforeRender(std::function<void()> update) { update_ = std::move(update); }
  // Registers these metrics with the label op="<name>": cairn_op_total, cairn_op_errors_total,
  // cairn_op_in_flight, cairn_op_seconds{quantile=…} and cairn_op_latency_seconds. The quantiles
  // cover the whole time since the daemon started. cairn_op_latency_seconds is a histogram, so
  // Prometheus can sum it over daemons and compute rates from it. The returned reference stays
  // valid for the registry's life.
  OpMetrics& op(const std::string& name);
  struct Sum {
    uint64_t count = 0;
    double seconds = 0;
  };
  // The sum over completed operations of all kinds.
  [[nodiscard]] Sum allOps() const;
  [[nodiscard]] std::string render() const;

 private:
  struct Counter {
    std::string labels;
    uint64_t value = 0;
  };
  struct Gauge {
    std::string labels;
    std::function<double()> sample;
  };
  // All metrics that have the same name. Prometheus requires their samples to be listed together.
  // `samples` is a deque, so that references to its elements stay valid when it grows.
  template <class Sample>
  struct Family {
    std::string help;
    std::deque<Sample> samples;
  };
  std::map<std::string, Family<Counter>> counters_;
  std::map<std::string, Family<Gauge>> gauges_;
  std::map<std::string, OpMetrics> ops_;
  std::function<void()> update_;
};

// Measures one operation, which lasts from the OpTimer's construction to its destruction. By
// default the operation counts as failed. To count it as successful, call ok(), or call done() with
// a successful result.
class OpTimer {
 public:
  OpTimer(OpMetrics& op, Clock& clock) : op_(op), clock_(clock), start_(clock.now()) {
    ++op_.inFlight;
  }
  OpTimer(const OpTimer&) = delete;
  OpTimer& operator=(const OpTimer&) = delete;
  ~OpTimer() {
    --op_.inFlight;
    op_.latency.record(clock_.now() - start_);
    if (!ok_) ++op_.errors;
  }
  void ok() { ok_ = true; }
  template <class T>
  void done(const Result<T>& r) {
    ok_ = r.has_value();
  }

 private:
  OpMetrics& op_;
  Clock& clock_;
  TimePoint start_;
  bool ok_ = false;
};

}  // namespace cairn
