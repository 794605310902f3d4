// The settings of a time series view. cairn-timeseries(7) describes them.
#pragma once

#include <optional>

#include "client/views/timeseries/batch.h"
#include "common/base/units.h"

namespace cairn::client::views::timeseries {

inline constexpr uint64_t kUnlimited = INT64_MAX;

struct Settings {
  uint64_t retentionMs = kUnlimited;
  uint64_t rollupRetentionMs = kUnlimited;
  uint64_t maxBytes = kUnlimited;
  uint64_t maxFutureMs = 365ull * 86'400'000;
  uint64_t maxSeries = 1'000'000;
  uint64_t maxLabels = kMaxLabels;
  uint64_t maxNameBytes = kMaxSeriesNameBytes;
  uint64_t cacheBytes = 32 * kMiB;
  uint64_t queryTimeoutMs = 1000;
  uint64_t queryBytes = 64 * kMiB;

  bool operator==(const Settings&) const = default;
};

// A setting that is missing from `json` gets its default. Errors: kInvalid; for a bad value, the
// message names the setting and its valid values.
Result<Settings> parseSettings(std::string_view json);
// Returns the settings as JSON, with every key on its own line.
std::string formatSettings(const Settings& settings);

// Parses a whole number followed by one of the units ms, s, m, h, d, w, y.
std::optional<uint64_t> parseDurationMs(std::string_view text);

}  // namespace cairn::client::views::timeseries
