#include "client/views/timeseries/sample_pack.h"

#include <algorithm>
#include <numeric>

#include "client/views/timeseries/point_coding.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr size_t kGroupsPerMark = 32;

// A radix sort, which is stable.
void sortBySeries(std::vector<Sample>& samples) {
  constexpr unsigned kDigitBits = 11, kDigits = 1 << kDigitBits;
  SeriesId differing = 0;
  for (const Sample& sample : samples) differing |= sample.series ^ samples.front().series;
  std::vector<Sample> sorted(samples.size());
  for (unsigned shift = 0; uint64_t{differing} >> shift != 0; shift += kDigitBits) {
    uint32_t starts[kDigits + 1] = {};
    for (const Sample& sample : samples) ++starts[(sample.series >> shift) % kDigits + 1];
    std::partial_sum(starts, starts + kDigits, starts);
    for (const Sample& sample : samples)
      sorted[starts[(sample.series >> shift) % kDigits]++] = sample;
    samples.swap(sorted);
  }
}

}  // namespace

SamplePack::SamplePack(std::vector<Sample>& samples, SeriesSet& seen) {
  sortBySeries(samples);
  for (const Sample& sample : samples) times_.include(sample.point.timeMs);
  std::vector<SeriesId> groups;
  const auto points = std::make_unique_for_overwrite<char[]>(samples.size() * kMaxPointBytes);
  for (size_t i = 0; i < samples.size();) {
    const SeriesId series = samples[i].series;
    if (groups.size() % kGroupsPerMark == 0) marks_.push_back({bytes_.size(), series});
    groups.push_back(series);
    char* end = points.get();
    for (int64_t lastMs = times_.fromMs; i < samples.size() && samples[i].series == series; ++i)
      end = putPoint(end, samples[i].point, lastMs);
    storage::putString(bytes_, {points.get(), end});
    storage::putVarint(bytes_, (i < samples.size() ? samples[i].series : UINT32_MAX) - series);
  }
  bytes_.shrink_to_fit();
  seen.addMany(groups.size(), groups.data());
}

SamplePack::Position SamplePack::near(SeriesId series) const {
  const auto behind = std::ranges::upper_bound(marks_, series, {}, &Position::series);
  return behind == marks_.begin() ? begin() : *std::prev(behind);
}

void SamplePack::read(SeriesId series, Position& at, Points& to) const {
  Decoder in(std::string_view(bytes_).substr(at.offset));
  while (at.series <= series && !in.atEnd()) {
    Decoder points(in.string());
    if (at.series == series)
      for (int64_t lastMs = times_.fromMs; !points.atEnd();)
        to.push_back(readPoint(points, lastMs));
    at.series += static_cast<SeriesId>(in.varint());
  }
  at.offset = bytes_.size() - in.rest().size();
}

}  // namespace cairn::client::views::timeseries
