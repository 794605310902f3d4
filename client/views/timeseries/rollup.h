// Roll-ups: the minimum, maximum, sum and count of a series for each hour.
#pragma once

#include <array>

#include "client/views/timeseries/run.h"

namespace cairn::client::views::timeseries {

struct Rollup {
  enum Figure : uint8_t { kMin, kMax, kSum, kCount, kFigures };
  int64_t timeMs = 0;  // the start of the hour
  std::array<double, kFigures> figures{};
};
using Rollups = std::vector<Rollup>;

// Appends one Rollup to `to` for each hour that has points. Points with the value NaN are ignored,
// because Prometheus marks the end of a series with a NaN.
// Requires: the points are sorted by time, and no two have the same time (see normalize()).
void rollUp(std::span<const Point> points, Rollups& to);

Task<Result<void>> writeRollups(RunWriter& run, SeriesId series, const Rollups& rollups);
// Appends to `to`.
Task<Result<void>> readRollups(RunReader& run, SeriesId series, Rollups& to);

}  // namespace cairn::client::views::timeseries
