// Reads series and samples from one catalog (the compacted part of a view) and from the logs that
// are newer than that catalog. Store::read() makes readers. Any call can fail with an error of
// storage::Tables or of Pacer. One reactor thread.
#pragma once

#include <set>

#include "client/views/timeseries/rollup.h"
#include "client/views/timeseries/series_index.h"

namespace cairn::client::views::timeseries {

using Segments = std::map<uint64_t, std::shared_ptr<Segment>>;  // the key is the log's number

class Reader {
 public:
  Reader(storage::Tables& tables, std::shared_ptr<const Catalog> catalog, Segments segments,
         Pacer pacer);

  [[nodiscard]] const Catalog& catalog() const { return *catalog_; }
  [[nodiscard]] const Segments& segments() const { return segments_; }

  // ---- Series (reader_series.cc) ----

  // Returns the id of the series at `path` (METRIC/SERIES). The series may have no data.
  Task<Result<std::optional<SeriesId>>> find(std::string path);
  // Returns an empty name if the series' definition was damaged.
  Task<Result<SeriesName>> nameOf(SeriesId series);
  Task<Result<bool>> hasData(SeriesId series);
  // Returns the metrics that have data, each as the name of its directory in the view.
  Task<Result<std::set<std::string>>> metrics();
  // Like metrics(), for the series of one metric. Returns at most `most` names.
  Task<Result<std::set<std::string>>> seriesOf(std::string metric, size_t most);
  // Returns the series that match `selector`. The result may include series without data.
  Task<Result<SeriesSet>> select(const Selector& selector);

  // ---- Samples (reader_samples.cc) ----

  // The days on which the series has data. For Catalog::firstRawDay and later days, the data is
  // samples. Earlier days have only roll-ups (hourly summaries) left.
  Task<Result<std::set<Day>>> days(SeriesId series);
  // Returns the points of each series that has any in the range. The points are *normalized*: they
  // are sorted by time, and if several have the same time, only the last one is kept.
  // Errors: kTooBig if the result takes more than `mostBytes` of memory.
  Task<Result<std::map<SeriesId, Points>>> samples(SeriesSet series, TimeRange range,
                                                   size_t mostBytes);
  Task<Result<Points>> samples(SeriesId series, TimeRange range);
  // The last point of each series that has one in the range.
  Task<Result<std::map<SeriesId, Point>>> latest(SeriesSet series, TimeRange range);
  Task<Result<Rollups>> rollups(SeriesId series, Day first, Day last);

  // The memory that a series takes, including its name but not its points.
  static constexpr size_t kSeriesBytes = 256;

 private:
  [[nodiscard]] bool deletedInLogs(SeriesId series, Day day) const;
  // `points` holds the series' points from the catalog. Applies the deletions and samples of all
  // logs to them, and then normalizes them.
  void applyLogs(SeriesId series, TimeRange range, Points& points) const;
  [[nodiscard]] std::set<Day> daysInLogs(SeriesId series) const;
  Task<Result<void>> addWithData(SeriesIndex::Paths paths, size_t most, std::set<std::string>& to);

  const std::shared_ptr<const Catalog> catalog_;
  const Segments segments_;
  const SeriesIndex index_;
  Pacer pacer_;
};

}  // namespace cairn::client::views::timeseries
