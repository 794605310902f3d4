// Runs `cairn trace`: filters the records of a mount, and prints them or their summary.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools::speed {

struct TraceOptions {
  std::optional<Duration> slower, length;
  uint32_t pid = 0;              // 0: all
  std::vector<std::string> ops;  // empty: all
  bool summary = false, json = false;
};

std::set<std::string> traceOpNames();

// Returns after `options.length`, after a signal, or when the mount ends.
Result<void> runTrace(const std::string& mount, const TraceOptions& options);

}  // namespace cairn::tools::speed
