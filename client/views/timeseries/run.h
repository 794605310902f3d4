// Writes and reads runs. A *window* is a period of two hours. A *run* holds either the samples that
// one compaction wrote for one window, or the roll-ups (hourly statistics) of one day. "Block" and
// "chunk" do not have their usual Cairn meanings here (FORMAT.md):
//   - A run consists of blocks.
//   - A block is a sorted table. Each of its values is a page, which holds chunks.
//   - A chunk is a compressed list of points of one column.
//   - A column is a series, or one statistic of a series' roll-ups, such as the minimum.
// One reactor thread, one call at a time.
#pragma once

#include "client/views/storage/table.h"
#include "client/views/storage/table_builder.h"
#include "client/views/timeseries/catalog.h"
#include "client/views/timeseries/chunk_page.h"

namespace cairn::client::views::timeseries {

class RunWriter {
 public:
  RunWriter(storage::Files& files, uint64_t blockBytes) : files_(files), blockBytes_(blockBytes) {}

  // Requires: `column` is greater than in the previous call, and `points` is *normalized*: the
  // points are sorted by time, and no two have the same time (see normalize()).
  Task<Result<void>> add(Column column, std::span<const Point> points);
  // The blocks are durable when the call completes. A run without points has no blocks.
  Task<Result<Run>> finish();

 private:
  Task<Result<void>> endPage();
  Task<Result<void>> endBlock();

  storage::Files& files_;
  const uint64_t blockBytes_;
  ChunkPageBuilder page_;
  std::optional<storage::TableBuilder> block_;
  uint32_t pages_ = 0;  // the number of pages in block_
  Run run_;
};

class RunReader {
 public:
  // `run` must outlive the reader.
  RunReader(storage::Tables& tables, const Run& run) : tables_(tables), run_(run) {}

  // Appends the points of `column` to `to`.
  // Requires: `column` is greater than in the previous call.
  Task<Result<void>> read(Column column, Points& to);
  [[nodiscard]] bool hides(SeriesId series) const { return run_.deleted.contains(series); }

 private:
  // Moves to the next page whose last column is at least `column`. If there is none, resets page_.
  Task<Result<void>> advance(Column column);

  storage::Tables& tables_;
  const Run& run_;
  size_t block_ = 0;
  std::optional<storage::TableCursor> cursor_;
  std::optional<ChunkPageReader> page_;
};

// Reads all runs of one window as if they were one run.
class WindowReader {
 public:
  WindowReader(storage::Tables& tables, std::span<const Run> runs);

  // Replaces the content of `to` with the normalized points of the series.
  // Requires: `series` is greater than in the previous call.
  Task<Result<void>> read(SeriesId series, Points& to);

 private:
  std::vector<RunReader> runs_;
};

}  // namespace cairn::client::views::timeseries
