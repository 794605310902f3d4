#include "client/views/timeseries/evaluate.h"

#include <cmath>

#include "client/views/timeseries/text_format.h"

namespace cairn::client::views::timeseries {

namespace {

// Prometheus writes this NaN when a series ends.
bool isEndMark(Point point) {
  return std::bit_cast<uint64_t>(point.value) == 0x7ff0'0000'0000'0002;
}

// A counter that falls has restarted at 0.
double increaseOf(const Points& points) {
  double total = points.back().value - points.front().value;
  for (size_t i = 1; i < points.size(); ++i)
    if (points[i].value < points[i - 1].value) total += points[i - 1].value;
  return total;
}

// Null if there are too few points.
std::optional<double> reducePoints(Reduction how, const Points& points) {
  if (points.size() < (how == Reduction::kIncrease || how == Reduction::kRate ? 2 : 1)) return {};
  double sum = 0, min = NAN, max = NAN;
  for (const Point& point : points) {
    sum += point.value;
    min = std::fmin(min, point.value);
    max = std::fmax(max, point.value);
  }
  const auto count = static_cast<double>(points.size());
  switch (how) {
    case Reduction::kSum:
      return sum;
    case Reduction::kAvg:
      return sum / count;
    case Reduction::kMin:
      return min;
    case Reduction::kMax:
      return max;
    case Reduction::kCount:
      return count;
    case Reduction::kLast:
      return points.back().value;
    case Reduction::kIncrease:
      return increaseOf(points);
    case Reduction::kRate:
      return increaseOf(points) * 1000 /
             static_cast<double>(points.back().timeMs - points.front().timeMs);
  }
  return {};
}

Task<Result<std::map<SeriesId, Point>>> valuesOfSeries(Reader& reader, const Query& query,
                                                       int64_t nowMs, size_t mostBytes) {
  auto series = co_await reader.select(query.selector);
  CO_TRY(series);
  if (series->cardinality() * Reader::kSeriesBytes > mostBytes)
    co_return fail(Errc::kTooBig, std::to_string(series->cardinality()) +
                                      " series take more than query_memory in settings.json");
  if (!query.overTime)
    co_return co_await reader.latest(std::move(*series), {0, query.atMs.value_or(kMaxTimeMs)});
  const int64_t endMs = query.atMs.value_or(nowMs);
  auto samples =
      co_await reader.samples(std::move(*series), {endMs - query.rangeMs + 1, endMs}, mostBytes);
  CO_TRY(samples);
  std::map<SeriesId, Point> values;
  for (auto& [one, points] : *samples) {
    std::erase_if(points, isEndMark);
    if (const auto value = reducePoints(*query.overTime, points)) values[one] = {endMs, *value};
  }
  co_return values;
}

std::string groupOf(const Query& query, std::string_view series) {
  const auto dropped = [&query](std::string_view label) {
    return query.overSeries && std::ranges::count(query.by, label) == 0;
  };
  std::vector<Label> labels = labelsOf(series);
  std::erase_if(labels, [&](const Label& label) { return dropped(label.name); });
  const std::string text = formatSeries(dropped(kMetricLabel) ? "" : metricOf(series), labels);
  return text.empty() ? "{}" : text;
}

}  // namespace

Task<Result<std::string>> evaluate(Reader& reader, Query query, int64_t nowMs, size_t mostBytes) {
  auto values = co_await valuesOfSeries(reader, query, nowMs, mostBytes);
  CO_TRY(values);
  std::map<std::string, Points> groups;  // by the start of their line
  for (const auto& [series, point] : *values) {
    if (isEndMark(point)) continue;
    if (query.overSeries && query.by.empty()) {
      groups[""].push_back(point);
      continue;
    }
    auto name = co_await reader.nameOf(series);
    CO_TRY(name);
    if (!name->empty()) groups[groupOf(query, *name) + ' '].push_back(point);
  }
  std::string text;
  for (const auto& [start, points] : groups)
    text += start +
            formatValue(*reducePoints(query.overSeries.value_or(Reduction::kLast), points)) + '\n';
  co_return text;
}

}  // namespace cairn::client::views::timeseries
