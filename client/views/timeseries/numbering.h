// Looks up the number (SeriesId) of each series, and assigns numbers to new series. One object
// serves one append to the view's log. Enforces the limits that Settings puts on series.
// Requires: the caller takes `.cairn/series-lock` before it creates `reader`, and holds the lock
// until it has appended definitions() to the log. The lock keeps two writers from assigning the
// same number.
#pragma once

#include "client/views/timeseries/reader.h"
#include "client/views/timeseries/settings.h"

namespace cairn::client::views::timeseries {

class Numbering {
 public:
  Numbering(Reader& reader, Settings settings);

  // Errors: kInvalid if the series would exceed a limit; also the errors of Reader.
  Task<Result<SeriesId>> numberOf(SeriesName name);
  // The series whose name and number the caller must write to the log. There are two kinds:
  //   - New series.
  //   - *Retired* series: those that have lost the last of their data in the compacted tables
  //     (catalog.h). A retired series keeps its number, but the index of series may drop the
  //     series' name at any time. So new samples of a retired series must be logged together with
  //     the name.
  [[nodiscard]] const std::map<SeriesName, SeriesId>& definitions() const { return definitions_; }

 private:
  [[nodiscard]] bool isDefined(SeriesId series) const;
  [[nodiscard]] Result<void> checkLimits(const SeriesName& name) const;

  Reader& reader_;
  const Settings settings_;
  std::map<SeriesName, SeriesId> definitions_;
  uint64_t existing_;
  SeriesId next_;
};

}  // namespace cairn::client::views::timeseries
