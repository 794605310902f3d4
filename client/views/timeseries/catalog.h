// The compacted part of a view, as its manifest describes it. Plain values.
#pragma once

#include "client/views/storage/manifest.h"
#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

using storage::TableId;

struct Block {
  TableId table = 0;
  uint64_t sizeBytes = 0;
  uint64_t lastColumn = 0;
};

// The output of one compaction for one window, or the roll-ups of one day.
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
  // Writers refuse samples for all earlier days. Never less than `firstRawDay`.
  Day firstOpenDay = 0;

  std::vector<TableId> index;  // the oldest table first
  std::vector<uint64_t> indexBytes;
  SeriesId nextSeries = 0;
  SeriesSet live;  // series with samples or roll-ups in `days`
  // Series that have left `live`, keyed by a log number N. In logs before N, a writer may still use
  // their cached SeriesIds. To open log N or a later one, the writer must read a manifest that
  // shows the retirement. It must then define such a series again (log its name and SeriesId)
  // before using its SeriesId. The name stays in the index at least until `firstLog` reaches N.
  std::map<uint64_t, SeriesSet> retired;
  // Grows whenever series are retired. A writer that sees it change checks its cached series
  // numbers.
  uint64_t retirements = 0;

  [[nodiscard]] uint64_t sizeBytes() const;
  [[nodiscard]] storage::Manifest toManifest() const;
  // Errors: kCorrupt.
  static Result<Catalog> fromManifest(const storage::Manifest& manifest);
};

}  // namespace cairn::client::views::timeseries
