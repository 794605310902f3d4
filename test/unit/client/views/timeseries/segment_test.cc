#include "client/views/timeseries/segment.h"

#include <doctest/doctest.h>

#include "client/views/timeseries/names.h"
#include "common/reactor/clock.h"

namespace cairn::client::views::timeseries {

TEST_CASE("segment: late, repeated and deleted samples read as in a model, across packs") {
  constexpr Day kFirst = 20'000;
  SeededRandom random(3);
  Segment segment;
  std::map<SeriesId, std::map<int64_t, double>> model;
  const auto expected = [&](SeriesId series) {
    Points points;
    for (const auto& [timeMs, value] : model[series]) points.push_back({timeMs, value});
    return points;
  };
  for (size_t i = 0; i < Segment::kPackSamples + 10'000; ++i) {
    const auto series = static_cast<SeriesId>(random.below(2000) * 4099);
    const int64_t timeMs = kFirst * kDayMs + static_cast<int64_t>(random.below(72)) * kHourMs;
    segment.add(series, {timeMs, model[series][timeMs] = static_cast<double>(i) / 2});
    if (i % 128 != 127) continue;
    segment.remove(series, dayOf(timeMs));
    std::erase_if(model[series],
                  [&](const auto& entry) { return dayOf(entry.first) == dayOf(timeMs); });
    Points points = {{timeMs, -1}};  // from an older block
    segment.apply(series, {}, points);
    normalize(points);
    REQUIRE(points == expected(series));
  }
  Segment::Scan scan(segment);
  for (Points points; const auto& [series, samples] : model) {
    scan.read(series, points);
    REQUIRE(points == expected(series));
  }
}

}  // namespace cairn::client::views::timeseries
