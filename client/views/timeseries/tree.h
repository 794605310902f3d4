// Presents the data of a Reader as a tree: directories of metrics and series, and their files.
// A *roll-up* is the minimum, maximum, sum and count of one hour's samples. The directory `1h` of a
// series shows its roll-ups, in one file for each year.
// Requires: reference arguments stay valid until a call completes.
// Errors of every call: kNotFound, and those of Reader.
#pragma once

#include "client/views/engine.h"
#include "client/views/timeseries/reader.h"

namespace cairn::client::views::timeseries {

struct TreePath {
  enum Kind : uint8_t {
    kRoot,
    kMetric,   // METRIC
    kSeries,   // METRIC/SERIES
    kRollups,  // METRIC/SERIES/1h
    kLatest,   // METRIC/SERIES/latest
    kDay,      // METRIC/SERIES/2026-12-21
    kYear,     // METRIC/SERIES/1h/2026
  };
  static Result<TreePath> parse(std::string_view text);

  [[nodiscard]] bool isDirectory() const { return kind <= kRollups; }
  // A file is rendered in parts, which bounds the memory for a day of many samples.
  [[nodiscard]] size_t parts() const { return kind == kDay ? kWindowsPerDay : 1; }

  Kind kind = kRoot;
  std::string owner;  // the metric or series that the path belongs to: METRIC or METRIC/SERIES
  Day firstDay = 0, lastDay = 0;
};

// One part of a file. All lines have the same length, so the part's size is known without rendering
// the text.
struct Lines {
  Points points;
  Rollups rollups;  // a part has either points or roll-ups, never both

  [[nodiscard]] uint64_t sizeBytes() const;
  // Returns fewer bytes than `length` only at the end of the part.
  [[nodiscard]] std::string render(uint64_t offset, uint64_t length) const;
};

Task<Result<Lines>> linesOf(Reader& reader, const TreePath& file, size_t part);
Task<Result<Item>> itemOf(Reader& reader, const TreePath& path);
Task<Result<std::vector<Listed>>> entriesOf(Reader& reader, const TreePath& directory);

struct Deletion {
  SeriesId series = 0;
  std::vector<Day> days;
};
// Returns the data to delete for an unlink(2) or rmdir(2) of the path.
// Errors: kNotEmpty for a directory that still has entries.
//
// Retention has dropped the samples of the days before Catalog::firstRawDay, so these old days have
// only roll-ups. An unlink of a year's file in `1h` deletes only that year's old days. As an
// exception, an rmdir of `1h` succeeds although `1h` lists files, unless the series has an old day.
// The roll-ups of a later day can be deleted only together with its samples, by an unlink of the
// day's file.
Task<Result<Deletion>> deletionOf(Reader& reader, const TreePath& path);

}  // namespace cairn::client::views::timeseries
