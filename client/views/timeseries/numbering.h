// For one append to the log, looks up the number (SeriesId) of each series, and assigns numbers to
// new series. Enforces the limits on series.
// Requires: `.cairn/series-lock` is held from before `reader` is created until definitions() are
// appended to the log. The lock keeps two writers from giving out the same number.
#pragma once

#include "client/views/timeseries/reader.h"
#include "client/views/timeseries/settings.h"

namespace cairn::client::views::timeseries {

class Numbering {
 public:
  Numbering(Reader& reader, Settings settings);

  // Errors: kInvalid if a limit refuses the series; also the errors of Reader.
  Task<Result<SeriesId>> numberOf(SeriesName name);
  // The series whose name and number the append must write to the log: new ones and *retired* ones.
  // A series is retired when the compacted tables lose its last data (catalog.h). It keeps its
  // number, but the index of series may drop its name at any time. So an append with new samples
  // for it must log the name again.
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
