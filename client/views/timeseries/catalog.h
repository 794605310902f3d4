// The compacted part of a time series view, as the view's manifest describes it. Writers append
// samples to numbered *logs*, and compaction turns these logs into table files, starting with the
// oldest log. A *roll-up* holds statistics of a series' samples, such as their minimum. All types
// here are plain values.
#pragma once

#include "client/views/storage/manifest.h"
#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

using storage::TableId;

// One table file of a Run (below). The file's data is sorted by *column*. A column holds either the
// samples of one series, or one statistic of that series' roll-up.
struct Block {
  TableId table = 0;
  uint64_t sizeBytes = 0;
  uint64_t lastColumn = 0;
};

// A Run holds one of two things:
//   - the samples that one compaction wrote for one *window*, a period of two hours;
//   - the roll-ups of one day.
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

  // The tables of the *index*, which maps between series' names and SeriesIds. The oldest is first.
  std::vector<TableId> index;
  std::vector<uint64_t> indexBytes;
  SeriesId nextSeries = 0;
  SeriesSet live;  // series with samples or roll-ups in `days`
  // A series is *retired* when it leaves `live`. The index cannot drop the series' name at once: a
  // writer that has not seen the retirement may still log samples with only its cached SeriesId. A
  // writer that has seen the retirement logs the name again before it uses the id.
  // retired[N] holds series that were retired before log N was opened. Every writer of log N has
  // seen these retirements in the manifest, and so logs the names again. Therefore only logs before
  // N can depend on the index for these names. The index must keep the names until those logs are
  // compacted, that is, until `firstLog` reaches N.
  std::map<uint64_t, SeriesSet> retired;
  // A counter that grows whenever series are retired. When a writer sees that the counter has
  // changed, the writer drops its cached SeriesIds that are not in `live`.
  uint64_t retirements = 0;

  [[nodiscard]] uint64_t sizeBytes() const;
  [[nodiscard]] storage::Manifest toManifest() const;
  // Errors: kCorrupt.
  static Result<Catalog> fromManifest(const storage::Manifest& manifest);
};

}  // namespace cairn::client::views::timeseries
