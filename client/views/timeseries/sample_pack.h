// Holds samples in memory. They take about as much space here as in a log. The points of one series
// form a group. Immutable.
#pragma once

#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

struct Sample {
  SeriesId series = 0;
  Point point;
};

class SamplePack {
 public:
  // Sorts `samples` by series. Within a series, the samples keep their order. Adds every series
  // that occurs in `samples` to `seen`.
  SamplePack(std::vector<Sample>& samples, SeriesSet& seen);

  // The place where the next read() continues. Valid only for reading series in ascending order.
  struct Position {
    size_t offset = 0;
    SeriesId series = 0;  // the series of the group at `offset`
  };
  [[nodiscard]] Position begin() const { return marks_.empty() ? Position{} : marks_.front(); }
  // Returns a position at most 32 groups before the series' group.
  [[nodiscard]] Position near(SeriesId series) const;
  // Appends the points of the series, and moves `at` past them.
  void read(SeriesId series, Position& at, Points& to) const;
  [[nodiscard]] TimeRange times() const { return times_; }

 private:
  // For each group: the size of its points in bytes, the points, and the difference between the
  // next group's series number and its own.
  std::string bytes_;
  std::vector<Position> marks_;
  TimeRange times_ = TimeRange::none();
};

}  // namespace cairn::client::views::timeseries
