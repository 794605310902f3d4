// The expressions of `.query/`: a small part of PromQL. cairn-timeseries(7) has the grammar.
#pragma once

#include <optional>

#include "client/views/timeseries/matcher.h"

namespace cairn::client::views::timeseries {

enum class Reduction : uint8_t { kSum, kAvg, kMin, kMax, kCount, kLast, kIncrease, kRate };

struct Query {
  Selector selector;
  // The time at which the query is evaluated. Default: the current time if `overTime` is set,
  // otherwise the greatest possible time.
  std::optional<int64_t> atMs;
  // Reduces each series to one value, using its samples in the interval (atMs - rangeMs, atMs]. If
  // `overTime` is not set, the value is the series' latest sample at or before `atMs`.
  std::optional<Reduction> overTime;
  int64_t rangeMs = 0;
  // Combines the series that have the same values for the labels in `by`.
  std::optional<Reduction> overSeries;
  std::vector<std::string> by;
};

// `name`: a file name, in which %XX stands for a byte. Errors: kInvalid.
Result<Query> parseQuery(std::string_view name);

}  // namespace cairn::client::views::timeseries
