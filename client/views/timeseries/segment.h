// The content of one log, in memory. Not thread-safe; no call suspends. The maps only grow, so
// their iterators stay valid while a reader is suspended.
#pragma once

#include <map>
#include <unordered_map>

#include "client/views/timeseries/sample_pack.h"

namespace cairn::client::views::timeseries {

class Segment {
 public:
  void define(SeriesId series, std::string_view name);
  void add(SeriesId series, Point point) {
    recent_.push_back({series, point});
    times_.include(point.timeMs);
    if (series >= nextSeries_) nextSeries_ = series + 1;
    if (recent_.size() == kPackSamples) pack();
  }
  // Hides the series' existing samples on `day`, but not those added later. This covers the samples
  // in this segment, in older logs and in blocks.
  void remove(SeriesId series, Day day);

  // Applies the segment to `points`, which come from older logs and blocks. Removes the points of
  // deleted days, then appends the segment's samples in `range` in the order of their arrival.
  void apply(SeriesId series, TimeRange range, Points& points);
  // The series that have samples in this segment. May include series whose samples were deleted.
  const SeriesSet& sampled();

  // For each deleted day: how many samples had been added to the segment when the day was last
  // deleted.
  using DeletedDays = std::map<Day, uint64_t>;
  [[nodiscard]] const std::map<SeriesId, DeletedDays>& deletions() const { return deletions_; }
  [[nodiscard]] bool deletes(SeriesId series, Day day) const { return hidden(series, day, 0); }
  [[nodiscard]] const std::map<SeriesId, SeriesName>& names() const { return names_; }
  [[nodiscard]] const std::map<std::string, SeriesId, std::less<>>& paths() const { return paths_; }
  // Greater than every series number in the segment, including numbers whose definition was
  // damaged.
  [[nodiscard]] SeriesId nextSeries() const { return nextSeries_; }
  [[nodiscard]] TimeRange times() const { return times_; }

  // Reads many series faster than apply(). Requires: the log is sealed.
  class Scan {
   public:
    explicit Scan(Segment& segment);
    // Replaces the content of `to` with the normalized points (see normalize()) of the series.
    // Requires: series ascend from call to call.
    void read(SeriesId series, Points& to);

   private:
    const Segment& segment_;
    std::vector<SamplePack::Position> positions_;
  };

  static constexpr size_t kPackSamples = 128 * 1024;

 private:
  struct Packed {
    SamplePack samples;
    uint64_t lastOrdinal;
  };
  void pack();
  void linkRecent();
  void readPacked(const Packed& packed, SeriesId series, SamplePack::Position& at,
                  Points& to) const;
  // True if a deletion hides the sample with this ordinal. Ordinals count the segment's samples
  // from 1 in the order of their arrival. Samples in older logs and in blocks have ordinal 0.
  [[nodiscard]] bool hidden(SeriesId series, Day day, uint64_t ordinal) const;

  std::map<SeriesId, SeriesName> names_;
  std::map<std::string, SeriesId, std::less<>> paths_;
  std::map<SeriesId, DeletedDays> deletions_;
  SeriesId nextSeries_ = 0;
  TimeRange times_ = TimeRange::none();
  SeriesSet sampled_;

  std::vector<Packed> packs_;
  uint64_t packedSamples_ = 0;
  std::vector<Sample> recent_;
  // For each series, a linked list of its samples in recent_, the newest first. The links are
  // 1-based indexes. The lists are built lazily on reads, so a process that only writes does not
  // pay for them.
  std::unordered_map<SeriesId, uint32_t> newest_;
  std::vector<uint32_t> previous_;
};

}  // namespace cairn::client::views::timeseries
