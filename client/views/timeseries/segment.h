// A segment is the content of one log of a time series view, held in memory. Not thread-safe; no
// call suspends. Entries are never removed from the maps that deletions(), names() and paths()
// return. So a coroutine can keep iterators into these maps while it is suspended.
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
  // Hides the series' existing samples on `day`, whether they are in this segment, in older logs or
  // in blocks (the compacted tables, see catalog.h). Samples that are added later stay visible.
  void remove(SeriesId series, Day day);

  // On entry, `points` holds the series' points from older logs and blocks. The call removes the
  // points of the days that this segment deletes. It then appends the segment's own samples that
  // lie in `range`, in the order of their arrival.
  void apply(SeriesId series, TimeRange range, Points& points);
  // The series that have samples in this segment. May include series whose samples were deleted.
  const SeriesSet& sampled();

  // Records when each day of a series was last deleted. The value is the segment's total number of
  // samples at that moment. For example, with the value 100, the segment's 101st sample and all
  // later ones arrived after the deletion, and stay visible.
  using DeletedDays = std::map<Day, uint64_t>;
  [[nodiscard]] const std::map<SeriesId, DeletedDays>& deletions() const { return deletions_; }
  [[nodiscard]] bool deletes(SeriesId series, Day day) const { return hidden(series, day, 0); }
  [[nodiscard]] const std::map<SeriesId, SeriesName>& names() const { return names_; }
  [[nodiscard]] const std::map<std::string, SeriesId, std::less<>>& paths() const { return paths_; }
  // Returns a number greater than every SeriesId in the segment. This includes series that have
  // samples but no name. A name is missing, for example, if the log record that held it was
  // damaged.
  [[nodiscard]] SeriesId nextSeries() const { return nextSeries_; }
  [[nodiscard]] TimeRange times() const { return times_; }

  // For reading many series, a Scan is faster than apply().
  // Requires: the log is sealed (takes no more appends).
  class Scan {
   public:
    explicit Scan(Segment& segment);
    // Sets `to` to the points of the series, sorted and deduplicated by normalize(). Requires:
    // `series` is greater than in the previous call.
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
  // These two members link the samples in recent_ into one list for each series. `newest_` gives
  // the newest sample of a series, and `previous_[i]` gives the series' sample before `recent_[i]`.
  // Both hold an index into recent_ plus 1; 0 ends a list. The lists are built lazily on reads, so
  // a process that only writes does not pay for them.
  std::unordered_map<SeriesId, uint32_t> newest_;
  std::vector<uint32_t> previous_;
};

}  // namespace cairn::client::views::timeseries
