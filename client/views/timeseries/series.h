// Series ids, sets of series ids, and the time units that partition the store.
#pragma once

#include <roaring/roaring.hh>
#include <span>

#include "client/views/storage/coding.h"
#include "client/views/timeseries/batch.h"

namespace cairn::client::views::timeseries {

using storage::Decoder;

// The number of a series. It is the same in all mounts, and is never given to a second series.
using SeriesId = uint32_t;
using SeriesSet = Roaring;

void putSet(std::string& to, SeriesSet set);
SeriesSet readSet(Decoder& in);

using Day = int32_t;     // days since 1970 (UTC)
using Window = int32_t;  // two-hour windows since 1970 (UTC)
inline constexpr int64_t kHourMs = 3'600'000, kWindowMs = 2 * kHourMs, kDayMs = 24 * kHourMs;
inline constexpr Window kWindowsPerDay = kDayMs / kWindowMs;
inline constexpr Day kLastDay = kMaxTimeMs / kDayMs;

constexpr Window windowOf(int64_t timeMs) {
  return static_cast<Window>(timeMs / kWindowMs);
}

struct TimeRange {
  int64_t fromMs = 0, toMs = kMaxTimeMs;  // the range includes both ends

  static TimeRange none() { return {INT64_MAX, INT64_MIN}; }
  static TimeRange ofDay(Day day) { return {day * kDayMs, (day + 1) * kDayMs - 1}; }
  static TimeRange ofWindow(Window w) { return {w * kWindowMs, (w + 1) * kWindowMs - 1}; }
  [[nodiscard]] bool contains(int64_t timeMs) const { return timeMs >= fromMs && timeMs <= toMs; }
  [[nodiscard]] bool overlaps(TimeRange o) const { return o.fromMs <= toMs && o.toMs >= fromMs; }
  void include(int64_t timeMs) {
    if (timeMs < fromMs) fromMs = timeMs;
    if (timeMs > toMs) toMs = timeMs;
  }
};

using Points = std::vector<Point>;

// Sorts by time. Of several points with the same time, keeps only the one that came last in
// `points`.
void normalize(Points& points);

}  // namespace cairn::client::views::timeseries
