// The queries that a user can write as file names in a view's directory `.query/`. They are a small
// part of PromQL. cairn-timeseries(7) has the grammar.
#pragma once

#include <optional>

#include "client/views/timeseries/matcher.h"

namespace cairn::client::views::timeseries {

enum class Reduction : uint8_t { kSum, kAvg, kMin, kMax, kCount, kLast, kIncrease, kRate };

struct Query {
  Selector selector;
  // The time at which the query is evaluated. If `atMs` is absent, a query with `overTime` uses the
  // current time, and any other query uses the greatest possible time.
  std::optional<int64_t> atMs;
  // How the samples of each series in the interval (atMs - rangeMs, atMs] are reduced to one value.
  // If `overTime` is absent, the value of a series is its latest sample at or before `atMs`.
  std::optional<Reduction> overTime;
  int64_t rangeMs = 0;
  // How the values of several series are combined into one. Series are combined if they agree in
  // all labels that `by` names.
  std::optional<Reduction> overSeries;
  std::vector<std::string> by;
};

// `name` is a file name, in which %XX stands for the byte with the hex value XX. Errors: kInvalid.
Result<Query> parseQuery(std::string_view name);

}  // namespace cairn::client::views::timeseries
