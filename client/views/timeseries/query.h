// The expressions of `.query/`: a small part of PromQL. cairn-timeseries(7) has the grammar.
#pragma once

#include <optional>

#include "client/views/timeseries/matcher.h"

namespace cairn::client::views::timeseries {

enum class Reduction : uint8_t { kSum, kAvg, kMin, kMax, kCount, kLast, kIncrease, kRate };

struct Query {
  Selector selector;
  std::optional<int64_t> atMs;
  // Reduces the samples of each series in the `rangeMs` before `atMs`. Without it, a series has the
  // value of its latest sample.
  std::optional<Reduction> overTime;
  int64_t rangeMs = 0;
  // Reduces the series that agree in the labels `by`.
  std::optional<Reduction> overSeries;
  std::vector<std::string> by;
};

// `name`: a file name, in which %XX stands for a byte. Errors: kInvalid.
Result<Query> parseQuery(std::string_view name);

}  // namespace cairn::client::views::timeseries
