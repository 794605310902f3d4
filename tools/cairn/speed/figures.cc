#include "tools/cairn/speed/figures.h"

#include <algorithm>
#include <cstdio>

namespace cairn::tools::speed {

std::string latencyText(Duration latency) {
  double value = microseconds(latency);
  const char* unit = "us";
  for (const char* larger : {"ms", "s"}) {
    if (value < 999.5) break;
    value /= 1000;
    unit = larger;
  }
  char text[32];
  std::snprintf(text, sizeof text, "%.*f%s",
                value < 9.995   ? 2
                : value < 99.95 ? 1
                                : 0,
                value, unit);
  return text;
}

double microseconds(Duration latency) {
  return static_cast<double>(latency.count()) / 1000;
}

void Latencies::record(Duration latency) {
  histogram.record(latency);
  total += latency;
  longest = std::max(longest, latency);
}

Duration Latencies::quantile(double q) const {
  return std::min(longest, Duration(static_cast<int64_t>(histogram.quantileSeconds(q) * 1e9)));
}

}  // namespace cairn::tools::speed
