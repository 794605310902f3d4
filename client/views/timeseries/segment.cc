#include "client/views/timeseries/segment.h"

#include <algorithm>

#include "client/views/timeseries/names.h"

namespace cairn::client::views::timeseries {

void Segment::define(SeriesId series, std::string_view name) {
  names_.try_emplace(names_.end(), series, name);
  paths_.try_emplace(seriesPath(name), series);
  nextSeries_ = std::max(nextSeries_, series + 1);
}

void Segment::remove(SeriesId series, Day day) {
  deletions_[series][day] = packedSamples_ + recent_.size();
}

bool Segment::hidden(SeriesId series, Day day, uint64_t ordinal) const {
  const auto days = deletions_.find(series);
  if (days == deletions_.end()) return false;
  const auto deletion = days->second.find(day);
  return deletion != days->second.end() && ordinal <= deletion->second;
}

// A pack does not keep ordinals. So deletions inside it are applied now, and later ones hide the
// day in the whole pack.
void Segment::pack() {
  const uint64_t first = packedSamples_ + 1;
  packedSamples_ += recent_.size();
  if (!deletions_.empty()) {
    size_t kept = 0;
    for (size_t i = 0; i < recent_.size(); ++i)
      if (!hidden(recent_[i].series, dayOf(recent_[i].point.timeMs), first + i))
        recent_[kept++] = recent_[i];
    recent_.resize(kept);
  }
  packs_.push_back({SamplePack(recent_, sampled_), packedSamples_});
  recent_.clear();
  newest_.clear();
  previous_.clear();
}

void Segment::linkRecent() {
  while (previous_.size() < recent_.size()) {
    const SeriesId series = recent_[previous_.size()].series;
    previous_.push_back(
        std::exchange(newest_[series], static_cast<uint32_t>(previous_.size() + 1)));
    if (previous_.back() == 0) sampled_.add(series);
  }
}

const SeriesSet& Segment::sampled() {
  linkRecent();
  return sampled_;
}

void Segment::readPacked(const Packed& packed, SeriesId series, SamplePack::Position& at,
                         Points& to) const {
  const auto first = std::ssize(to);
  packed.samples.read(series, at, to);
  if (!deletions_.contains(series)) return;
  const auto deleted = [&](Point p) { return hidden(series, dayOf(p.timeMs), packed.lastOrdinal); };
  to.erase(std::remove_if(to.begin() + first, to.end(), deleted), to.end());
}

void Segment::apply(SeriesId series, TimeRange range, Points& points) {
  if (deletions_.contains(series))
    std::erase_if(points, [&](Point p) { return deletes(series, dayOf(p.timeMs)); });
  if (!range.overlaps(times_) || !sampled().contains(series)) return;
  const auto first = std::ssize(points);
  for (const Packed& packed : packs_) {
    if (!range.overlaps(packed.samples.times())) continue;
    SamplePack::Position at = packed.samples.near(series);
    readPacked(packed, series, at, points);
  }
  if (const auto newest = newest_.find(series); newest != newest_.end()) {
    const auto firstRecent = std::ssize(points);
    for (uint32_t place = newest->second; place != 0; place = previous_[place - 1])
      if (const Point p = recent_[place - 1].point;
          !hidden(series, dayOf(p.timeMs), packedSamples_ + place))
        points.push_back(p);
    std::reverse(points.begin() + firstRecent, points.end());
  }
  const auto outside = [range](Point p) { return !range.contains(p.timeMs); };
  points.erase(std::remove_if(points.begin() + first, points.end(), outside), points.end());
}

Segment::Scan::Scan(Segment& segment) : segment_(segment) {
  if (!segment.recent_.empty()) segment.pack();
  for (const Packed& packed : segment.packs_) positions_.push_back(packed.samples.begin());
}

void Segment::Scan::read(SeriesId series, Points& to) {
  to.clear();
  for (size_t i = 0; i < positions_.size(); ++i)
    if (positions_[i].series <= series)
      segment_.readPacked(segment_.packs_[i], series, positions_[i], to);
  normalize(to);
}

}  // namespace cairn::client::views::timeseries
