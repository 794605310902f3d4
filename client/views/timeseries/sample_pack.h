// An immutable set of samples in memory. The samples take about as many bytes here as they take in
// the view's log. The points of one series are stored together and are called a *group*.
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

  // The place where the next read() continues. A Position only moves forward, so read() calls that
  // use the same Position must ask for the series in ascending order.
  struct Position {
    size_t offset = 0;
    SeriesId series = 0;  // the series of the group at `offset`
  };
  [[nodiscard]] Position begin() const { return marks_.empty() ? Position{} : marks_.front(); }
  // Returns a position from which read() finds `series` after skipping at most 32 groups.
  [[nodiscard]] Position near(SeriesId series) const;
  // Appends the points of the series, and moves `at` past them.
  void read(SeriesId series, Position& at, Points& to) const;
  [[nodiscard]] TimeRange times() const { return times_; }

 private:
  // The groups, one after the other. Each group is stored as three fields: the size of its points
  // in bytes; the points; and the next group's SeriesId minus this group's SeriesId.
  std::string bytes_;
  std::vector<Position> marks_;
  TimeRange times_ = TimeRange::none();
};

}  // namespace cairn::client::views::timeseries
