// How metrics, series and days are named in the tree of a time series view.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::client::views::timeseries {

// Returns the directory name of a metric. '.', '/', '%' and control characters become %XX. The
// result never contains a dot, so it cannot collide with the view's files, such as settings.json.
std::string metricDirectory(std::string_view metric);
// Returns the directory name of a series, such as `host=web1,zone=a`. The labels are sorted by
// name. A series without labels gets `{}`. In a label's name or value, control characters and the
// four characters `,=/%` become %XX. If the result is too long for a file name, its end is replaced
// by `~` and a hash of the series.
std::string seriesDirectory(std::string_view series);
// Returns METRIC/SERIES: the directory names of the series' metric and of the series.
std::string seriesPath(std::string_view series);

// A day is a number of days since 1970 (UTC). Its name has the form 2026-12-21.
constexpr int32_t dayOf(int64_t timeMs) {
  return static_cast<int32_t>(timeMs / 86'400'000);
}
std::string dayName(int32_t day);
std::optional<int32_t> parseDay(std::string_view name);

}  // namespace cairn::client::views::timeseries
