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
  // The text of a file is produced one part at a time, so that a day with many samples need not be
  // in memory at once. A day's file has one part for every two hours.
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
//
// An *old* day is a day before Catalog::firstRawDay. Retention has dropped its samples, so it has
// only roll-ups. The roll-ups of any later day can be deleted only together with that day's
// samples.
//   - An unlink of a day's file deletes the samples and the roll-ups of that day.
//   - An unlink of a year's file in `1h` deletes only the old days of that year.
//   - An rmdir of `1h` fails with kNotEmpty if the series has an old day. Otherwise the rmdir
//     succeeds and deletes nothing, although `1h` lists files.
//   - An rmdir of any other directory fails with kNotEmpty.
Task<Result<Deletion>> deletionOf(Reader& reader, const TreePath& path);

}  // namespace cairn::client::views::timeseries
