// The index of a time series view, stored in sorted tables. It finds a series by its path, by its
// number or by its labels. It also lists the series that have data on each day. A series' *path* is
// its directory, such as `cpu/host=web1,zone=a`. The index may still hold series whose samples are
// all gone. One reactor thread.
#pragma once

#include "client/views/storage/table.h"
#include "client/views/storage/table_builder.h"
#include "client/views/timeseries/matcher.h"
#include "client/views/timeseries/pacer.h"
#include "client/views/timeseries/segment.h"

namespace cairn::client::views::timeseries {

// Requires: `tables`, `ids` and all reference arguments stay valid until a call completes.
struct SeriesIndex {
  storage::Tables& tables;
  std::span<const storage::TableId> ids;  // the oldest table first

  Task<Result<std::optional<SeriesId>>> find(std::string path) const;
  // Returns an empty name if the series is unknown.
  Task<Result<SeriesName>> nameOf(SeriesId series) const;
  Task<Result<SeriesSet>> seriesOfDay(Day day) const;
  // Removes from `series` every series that does not match `selector`. A series that is not in the
  // index is treated as having no labels.
  Task<Result<void>> filter(const Selector& selector, SeriesSet& series, Pacer& pacer) const;
  // paths() returns up to `most` paths that begin with `prefix`, in sorted order. It starts at the
  // first path that is >= `from`. Requires: `from` >= `prefix`.
  using Paths = std::vector<std::pair<std::string, SeriesId>>;
  Task<Result<Paths>> paths(std::string prefix, std::string from, size_t most) const;

  // Merges the index's tables into `table`. Drops the series that are not in `keep`, and the days
  // before `firstDay`.
  Task<Result<void>> mergeInto(storage::TableBuilder& table, const SeriesSet& keep, Day firstDay,
                               Pacer& pacer) const;
};

// Writes an index table for `segment`, which is the content of one of the view's logs. The table
// holds the series that the segment defines (their names and numbers), and the entries of `days`.
// `days` has an entry for each day whose set of series the segment has changed. The entry must be
// the day's complete set, not only the series that the segment added.
Task<Result<void>> writeIndex(storage::TableBuilder& table, const Segment& segment,
                              const std::map<Day, SeriesSet>& days, Pacer& pacer);

}  // namespace cairn::client::views::timeseries
