// Gives series their numbers for one append, and enforces the limits on series.
// Requires: take `.cairn/series-lock` before creating the Reader that is passed to the constructor.
// Hold the lock until definitions() are appended to the log. The lock keeps two writers from giving
// out the same number.
#pragma once

#include "client/views/timeseries/reader.h"
#include "client/views/timeseries/settings.h"

namespace cairn::client::views::timeseries {

class Numbering {
 public:
  Numbering(Reader& reader, Settings settings);

  // Errors: kInvalid if a limit refuses the series; also the errors of Reader.
  Task<Result<SeriesId>> numberOf(SeriesName name);
  // The series that the append must define.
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
