// The records of a time series view's logs. FORMAT.md describes every byte.
#pragma once

#include "client/views/storage/record.h"
#include "client/views/timeseries/segment.h"

namespace cairn::client::views::timeseries {

// An upper bound on the log bytes for one sample plus the definition of its series. The series'
// name is not counted.
inline constexpr size_t kMaxLoggedSampleBytes = 32;

// Each of these three functions appends one record to `to`.
void putDefinitions(std::string& to, const std::map<SeriesName, SeriesId>& series);
void putSamples(std::string& to, std::span<const Sample> samples);
void putDeletion(std::string& to, SeriesId series, std::span<const Day> days);

// Applies records in the order of the log.
class RecordReader {
 public:
  // Returns false if the record is malformed.
  bool apply(const storage::Record& record, Segment& to);

 private:
  bool applyVersion1Samples(const storage::Record& record, Segment& to);

  // In format version 1, each writer has its own series numbers. Maps (writer, series number) to
  // the SeriesId.
  std::map<std::pair<uint64_t, uint64_t>, SeriesId> writersNumbers_;
};

}  // namespace cairn::client::views::timeseries
