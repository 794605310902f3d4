// The compacted part of a view, as its manifest describes it. Writers append samples to numbered
// *logs*, and compaction turns these logs into table files, the oldest log first. Plain values.
#pragma once

#include "client/views/storage/manifest.h"
#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

using storage::TableId;

// One table file of a Run (below). Its data is sorted by *column*. A column holds either the
// samples of one series, or one statistic of that series' roll-up, such as the minimum.
struct Block {
  TableId table = 0;
  uint64_t sizeBytes = 0;
  uint64_t lastColumn = 0;
};

// Either the samples that one compaction wrote for one window (two hours), or the roll-ups of one
// day.
struct Run {
  std::vector<Block> blocks;  // in the order of their columns
  uint64_t level = 0;         // how many times the run's samples were merged
  uint64_t lastLog = 0;       // the newest log that the run has samples from
  uint64_t columns = 0;
  SeriesSet deleted;  // deleted series that are still in the blocks; reads skip them

  [[nodiscard]] uint64_t sizeBytes() const;
};

struct StoredDay {
  std::map<Window, std::vector<Run>> windows;  // the oldest run first; no list is empty
  Run rollups;
  bool rolledUp = false;  // true if `rollups` covers all samples of `windows`

  // For each run that overlaps `range`, returns the first block that may hold the series.
  [[nodiscard]] std::vector<TableId> blocksOf(SeriesId series, TimeRange range) const;
};

struct Catalog {
  uint64_t firstLog = 1;
  std::map<Day, StoredDay> days;
  Day firstRawDay = 0;  // retention has dropped the samples of all earlier days
  // Writers refuse samples for all days before this one. Never less than `firstRawDay`.
  Day firstOpenDay = 0;

  std::vector<TableId> index;  // the oldest table first
  std::vector<uint64_t> indexBytes;
  SeriesId nextSeries = 0;
  SeriesSet live;  // series with samples or roll-ups in `days`
  // A series is *retired* when it leaves `live`. The index cannot drop the series' name at once: a
  // writer that has not seen the retirement may still log samples with only its cached SeriesId.
  // A writer that has seen the retirement logs the name again before it uses the id.
  // retired[N] holds series that were retired before log N was opened. Every writer of log N has
  // seen these retirements in the manifest. So only earlier logs can depend on the index for the
  // names of these series. The index must keep the names until those logs are compacted (`firstLog`
  // reaches N).
  std::map<uint64_t, SeriesSet> retired;
  // Grows whenever series are retired. A writer that sees it change drops the cached SeriesIds that
  // are not in `live`.
  uint64_t retirements = 0;

  [[nodiscard]] uint64_t sizeBytes() const;
  [[nodiscard]] storage::Manifest toManifest() const;
  // Errors: kCorrupt.
  static Result<Catalog> fromManifest(const storage::Manifest& manifest);
};

}  // namespace cairn::client::views::timeseries
