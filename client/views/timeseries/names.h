// How metrics, series and days are named in the tree of a time series view.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::client::views::timeseries {

// A directory name for any metric: '.', '/', '%' and control characters become %XX. So no metric is
// named like an ordinary file.
std::string metricDirectory(std::string_view metric);
// `host=web1,zone=a`, in the order of the labels' names, `{}` without labels. In names and values
// ',', '=', '/', '%' and control characters become %XX. What is longer than a file name may be is
// cut, and ends with ~ and a hash of the series.
std::string seriesDirectory(std::string_view series);
// METRIC/SERIES
std::string seriesPath(std::string_view series);

// Days since 1970, UTC, and as 2026-12-21.
constexpr int32_t dayOf(int64_t timeMs) {
  return static_cast<int32_t>(timeMs / 86'400'000);
}
std::string dayName(int32_t day);
std::optional<int32_t> parseDay(std::string_view name);

}  // namespace cairn::client::views::timeseries
