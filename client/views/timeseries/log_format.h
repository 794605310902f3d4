// The records of a time series view's logs. FORMAT.md describes every byte.
#pragma once

#include "client/views/storage/record.h"
#include "client/views/timeseries/segment.h"

namespace cairn::client::views::timeseries {

// An upper bound on the bytes that one sample takes in a log. The bound includes the *definition*
// of the sample's series, which maps the series' name to a SeriesId. The bytes of the name itself
// are not included.
inline constexpr size_t kMaxLoggedSampleBytes = 32;

// Each of these three functions appends one record to `to`.
void putDefinitions(std::string& to, const std::map<SeriesName, SeriesId>& series);
void putSamples(std::string& to, std::span<const Sample> samples);
void putDeletion(std::string& to, SeriesId series, std::span<const Day> days);

// Applies the records of a log to a Segment, the log's copy in memory. Pass the records in the
// order in which the log holds them.
class RecordReader {
 public:
  // Returns false if the record is malformed.
  bool apply(const storage::Record& record, Segment& to);

 private:
  bool applyVersion1Samples(const storage::Record& record, Segment& to);

  // In format version 1, each writer has its own series numbers. This map translates a pair
  // (writer, that writer's series number) to the SeriesId.
  std::map<std::pair<uint64_t, uint64_t>, SeriesId> writersNumbers_;
};

}  // namespace cairn::client::views::timeseries
