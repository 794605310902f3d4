#include "client/views/timeseries/rollup.h"

#include <cmath>

namespace cairn::client::views::timeseries {

void rollUp(std::span<const Point> points, Rollups& to) {
  for (const auto [timeMs, value] : points) {
    if (std::isnan(value)) continue;
    if (to.empty() || timeMs >= to.back().timeMs + kHourMs)
      to.push_back({timeMs - timeMs % kHourMs, {value, value, 0, 0}});
    auto& [min, max, sum, count] = to.back().figures;
    min = std::min(min, value);
    max = std::max(max, value);
    sum += value;
    ++count;
  }
}

Task<Result<void>> writeRollups(RunWriter& run, SeriesId series, const Rollups& rollups) {
  Points points(rollups.size());
  for (size_t figure = 0; figure < Rollup::kFigures; ++figure) {
    for (size_t i = 0; i < rollups.size(); ++i)
      points[i] = {rollups[i].timeMs, rollups[i].figures[figure]};
    CO_TRY(co_await run.add(Column{series} * Rollup::kFigures + figure, points));
  }
  co_return Result<void>{};
}

Task<Result<void>> readRollups(RunReader& run, SeriesId series, Rollups& to) {
  if (run.hides(series)) co_return Result<void>{};
  const size_t first = to.size();
  for (size_t figure = 0; figure < Rollup::kFigures; ++figure) {
    Points points;
    CO_TRY(co_await run.read(Column{series} * Rollup::kFigures + figure, points));
    if (figure == 0) to.resize(first + points.size());
    if (first + points.size() != to.size())
      co_return fail(Errc::kCorrupt, "the columns of a roll-up have different lengths");
    for (size_t i = 0; i < points.size(); ++i) {
      to[first + i].timeMs = points[i].timeMs;
      to[first + i].figures[figure] = points[i].value;
    }
  }
  co_return Result<void>{};
}

}  // namespace cairn::client::views::timeseries
