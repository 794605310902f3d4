// Latencies, as `cairn trace` and `cairn bench` collect and print them.
#pragma once

#include <string>

#include "common/metrics/metrics.h"

namespace cairn::tools::speed {

// Three digits and a unit: "38.2us", "1.50ms", "12.0s".
std::string latencyText(Duration latency);
// For JSON.
double microseconds(Duration latency);

// Takes constant memory.
struct Latencies {
  void record(Duration latency);
  [[nodiscard]] uint64_t count() const { return histogram.count(); }
  // Up to 19 % above the true value, but never above `longest`.
  [[nodiscard]] Duration quantile(double q) const;

  LatencyHistogram histogram;
  Duration total{}, longest{};
};

}  // namespace cairn::tools::speed
