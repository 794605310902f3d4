// Builds and reads pages, the values in the sorted tables of a time series store (run.h).
//   - A *page* holds the chunks of consecutive columns.
//   - A *chunk* here is a compressed list of points of one column, not a chunk of a file.
//   - A *column* is a series, or one statistic of a series' hourly roll-ups, such as the minimum.
// Series that are collected together have the same list of timestamps. A page stores each distinct
// list only once.
#pragma once

#include <unordered_map>

#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

using Column = uint64_t;
inline constexpr size_t kMaxChunkPoints = 8192;

class ChunkPageBuilder {
 public:
  // Adds one chunk. Requires: `column` is not less than in the previous call, and `points` holds 1
  // to kMaxChunkPoints points.
  void add(Column column, std::span<const Point> points);
  [[nodiscard]] bool empty() const { return chunks_ == 0; }
  [[nodiscard]] bool full() const;
  [[nodiscard]] Column lastColumn() const { return lastColumn_; }
  // Returns the encoded page, and leaves the builder empty.
  std::string take();

 private:
  std::string directory_, times_, values_;
  std::unordered_map<std::string, size_t> timeLists_;  // encoded list -> its number
  std::vector<uint64_t> scratch_, lastTimes_;
  size_t chunks_ = 0, lastTimeList_ = 0;
  Column lastColumn_ = 0;
};

class ChunkPageReader {
 public:
  // `page` must outlive the reader.
  explicit ChunkPageReader(std::string_view page);

  // Appends the points of `column` to `to`.
  // Requires: `column` is greater than in the previous call. Errors: kCorrupt.
  Result<void> read(Column column, Points& to);
  // True if the reader has passed the last chunk of this page. The column that was given to the
  // last read() may then have more points on the next page.
  [[nodiscard]] bool exhausted() const { return directory_.atEnd(); }

 private:
  bool decode(size_t timeList, std::string_view values, Points& to);

  Decoder directory_, values_;
  std::vector<std::string_view> timeLists_;
  std::vector<uint64_t> scratch_, times_;
  size_t decodedTimeList_ = SIZE_MAX;
  Column column_ = 0;  // the column of the last chunk that was read or skipped
};

}  // namespace cairn::client::views::timeseries
