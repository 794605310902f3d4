#include "client/views/timeseries/log_format.h"

#include "client/views/timeseries/names.h"
#include "client/views/timeseries/point_coding.h"

namespace cairn::client::views::timeseries {

namespace {

enum RecordKind : uint32_t {
  kVersion1Samples = 1,
  kVersion1Removal = 2,
  kDefinitions = 3,
  kSamples = 4,
  kDeletion = 5,
};

constexpr uint64_t kLastSeries = UINT32_MAX - 1;
constexpr TimeRange kValidTimes{kMinTimeMs, kMaxTimeMs};

bool applyDefinitions(Decoder in, Segment& to) {
  while (!in.atEnd()) {
    const auto series = static_cast<SeriesId>(in.upTo(kLastSeries));
    if (const std::string_view name = in.string(); in.good()) to.define(series, name);
  }
  return in.good();
}

bool applySamples(Decoder in, Segment& to) {
  uint64_t series = 0;
  for (int64_t lastMs = 0; !in.atEnd();) {
    series += storage::unzigzag(in.varint());
    const Point point = readPoint(in, lastMs);
    if (!in.good() || series > kLastSeries || !kValidTimes.contains(point.timeMs)) return false;
    to.add(static_cast<SeriesId>(series), point);
  }
  return true;
}

bool applyDeletion(Decoder in, Segment& to) {
  const auto series = static_cast<SeriesId>(in.upTo(kLastSeries));
  while (!in.atEnd())
    if (const auto day = static_cast<Day>(in.upTo(kLastDay)); in.good()) to.remove(series, day);
  return in.good();
}

void applyVersion1Removal(std::string_view path, Segment& to) {
  const size_t slash = path.rfind('/');
  const auto series = to.paths().find(path.substr(0, slash));
  const auto day = parseDay(path.substr(slash + 1));
  if (series != to.paths().end() && day) to.remove(series->second, *day);
}

}  // namespace

void putDefinitions(std::string& to, const std::map<SeriesName, SeriesId>& series) {
  std::string body;
  for (const auto& [name, number] : series) {
    storage::putVarint(body, number);
    storage::putString(body, name);
  }
  storage::putRecord(to, {.kind = kDefinitions, .body = body});
}

void putSamples(std::string& to, std::span<const Sample> samples) {
  const auto body = std::make_unique_for_overwrite<char[]>(samples.size() * kMaxLoggedSampleBytes);
  char* end = body.get();
  uint64_t lastSeries = 0;
  int64_t lastMs = 0;
  for (const Sample& sample : samples) {
    end = storage::putVarint(end, storage::zigzag(sample.series - lastSeries));
    end = putPoint(end, sample.point, lastMs);
    lastSeries = sample.series;
  }
  storage::putRecord(to, {.kind = kSamples, .body = {body.get(), end}});
}

void putDeletion(std::string& to, SeriesId series, std::span<const Day> days) {
  std::string body;
  storage::putVarint(body, series);
  for (const Day day : days) storage::putVarint(body, day);
  storage::putRecord(to, {.kind = kDeletion, .body = body});
}

// Version 1 has only the first log. Every reader numbers its series in the order of their names'
// first appearance, so all readers agree.
bool RecordReader::applyVersion1Samples(const storage::Record& record, Segment& to) {
  uint64_t number = 0, timeMs = 0;
  bool complete = true;
  for (Decoder in(record.body); !in.atEnd();) {
    const uint64_t head = in.varint();
    number += storage::unzigzag(head >> 2);
    const std::string_view name = (head & 2) != 0 ? in.string() : "";
    timeMs += storage::unzigzag(in.varint());
    const Point point{static_cast<int64_t>(timeMs), readValue(in, (head & 1) != 0)};
    if (!in.good() || !kValidTimes.contains(point.timeMs)) return false;
    if (!name.empty()) {
      const auto known = to.paths().find(seriesPath(name));
      const SeriesId series = known != to.paths().end() ? known->second : to.nextSeries();
      to.define(series, name);
      writersNumbers_[{record.tag, number}] = series;
    }
    if (const auto series = writersNumbers_.find({record.tag, number});
        series != writersNumbers_.end())
      to.add(series->second, point);
    else
      complete = false;  // its definition is damaged
  }
  return complete;
}

bool RecordReader::apply(const storage::Record& record, Segment& to) {
  switch (record.kind) {
    case kVersion1Samples:
      return applyVersion1Samples(record, to);
    case kVersion1Removal:
      applyVersion1Removal(record.body, to);
      return true;
    case kDefinitions:
      return applyDefinitions(Decoder(record.body), to);
    case kSamples:
      return applySamples(Decoder(record.body), to);
    case kDeletion:
      return applyDeletion(Decoder(record.body), to);
    default:
      return false;
  }
}

}  // namespace cairn::client::views::timeseries
