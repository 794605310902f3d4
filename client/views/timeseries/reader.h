// Reads series and samples from one catalog (the compacted part of a view) and from the logs that
// are newer than that catalog. A Segment is the copy of one such log in memory. Store::read()
// creates Reader objects. Any call can fail with an error of storage::Tables or of Pacer. One
// reactor thread.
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

  // Returns the id of the series at `path` (METRIC/SERIES). A series can be found even if it has no
  // data.
  Task<Result<std::optional<SeriesId>>> find(std::string path);
  // Returns an empty name if the log record that held the series' name was damaged.
  Task<Result<SeriesName>> nameOf(SeriesId series);
  Task<Result<bool>> hasData(SeriesId series);
  // Returns the metrics that have data, each as the name of its directory in the view.
  Task<Result<std::set<std::string>>> metrics();
  // Returns the directory names of up to `most` series of `metric`. Only series with data are
  // listed.
  Task<Result<std::set<std::string>>> seriesOf(std::string metric, size_t most);
  // Returns the series that match `selector`. The result may include series without data.
  Task<Result<SeriesSet>> select(const Selector& selector);

  // ---- Samples (reader_samples.cc) ----

  // The days on which the series has data. From Catalog::firstRawDay on, the data consists of
  // samples. For earlier days, only roll-ups (hourly summaries) are left.
  Task<Result<std::set<Day>>> days(SeriesId series);
  // Returns the points in `range` for each of `series`. A series without such points is left out.
  // The points are *normalized*: they are sorted by time, and of several points with the same time,
  // only the last one written is kept.
  // Errors: kTooBig if the result takes more than `mostBytes` of memory.
  Task<Result<std::map<SeriesId, Points>>> samples(SeriesSet series, TimeRange range,
                                                   size_t mostBytes);
  Task<Result<Points>> samples(SeriesId series, TimeRange range);
  // Returns the last point in `range` for each of `series`. A series without such a point is left
  // out.
  Task<Result<std::map<SeriesId, Point>>> latest(SeriesSet series, TimeRange range);
  Task<Result<Rollups>> rollups(SeriesId series, Day first, Day last);

  // The memory that is counted for each series in a result. It covers the name, but not the points.
  static constexpr size_t kSeriesBytes = 256;

 private:
  [[nodiscard]] bool deletedInLogs(SeriesId series, Day day) const;
  // On entry, `points` holds the series' points from the catalog. The call applies the deletions
  // and samples of all logs to `points`, and then normalizes `points`.
  void applyLogs(SeriesId series, TimeRange range, Points& points) const;
  [[nodiscard]] std::set<Day> daysInLogs(SeriesId series) const;
  Task<Result<void>> addWithData(SeriesIndex::Paths paths, size_t most, std::set<std::string>& to);

  const std::shared_ptr<const Catalog> catalog_;
  const Segments segments_;
  const SeriesIndex index_;
  Pacer pacer_;
};

}  // namespace cairn::client::views::timeseries
