// The samples and roll-ups of series.
#include "client/views/timeseries/names.h"
#include "client/views/timeseries/reader.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr size_t kWindowCost = 4096;  // of opening its blocks, in samples

std::unexpected<Error> tooManySamples(size_t mostBytes) {
  return fail(Errc::kTooBig, "the samples take more than " + std::to_string(mostBytes) +
                                 " bytes: ask for fewer series or a shorter time");
}

void keepWithin(TimeRange range, Points& points) {
  std::erase_if(points, [range](Point p) { return !range.contains(p.timeMs); });
}

}  // namespace

bool Reader::deletedInLogs(SeriesId series, Day day) const {
  return std::ranges::any_of(segments_,
                             [&](const auto& log) { return log.second->deletes(series, day); });
}

void Reader::applyLogs(SeriesId series, TimeRange range, Points& points) const {
  range.fromMs = std::max(range.fromMs, catalog_->firstRawDay * kDayMs);
  for (const auto& [log, segment] : segments_) segment->apply(series, range, points);
  normalize(points);
}

std::set<Day> Reader::daysInLogs(SeriesId series) const {
  Points points;
  applyLogs(series, {}, points);
  std::set<Day> found;
  for (const Point& point : points) found.insert(found.end(), dayOf(point.timeMs));
  return found;
}

Task<Result<std::set<Day>>> Reader::days(SeriesId series) {
  std::set<Day> found = daysInLogs(series);
  for (const auto& [day, stored] : catalog_->days) {
    if (found.contains(day) || deletedInLogs(series, day)) continue;
    auto present = co_await index_.seriesOfDay(day);
    CO_TRY(present);
    if (present->contains(series)) found.insert(day);
  }
  co_return found;
}

Task<Result<std::map<SeriesId, Points>>> Reader::samples(SeriesSet series, TimeRange range,
                                                         size_t mostBytes) {
  std::map<SeriesId, Points> found;
  size_t count = 0;
  const auto tooMany = [&] {
    return count * sizeof(Point) + found.size() * kSeriesBytes > mostBytes;
  };
  Points points;
  for (auto day =
           catalog_->days.lower_bound(dayOf(std::clamp<int64_t>(range.fromMs, 0, kMaxTimeMs)));
       day != catalog_->days.end() && day->first * kDayMs <= range.toMs; ++day) {
    auto present = co_await index_.seriesOfDay(day->first);
    CO_TRY(present);
    *present &= series;
    if (present->isEmpty()) continue;
    co_await index_.tables.preload(day->second.blocksOf(present->minimum(), range));
    for (const auto& [window, runs] : day->second.windows) {
      if (!range.overlaps(TimeRange::ofWindow(window))) continue;
      WindowReader blocks(index_.tables, runs);
      pacer_.spent(kWindowCost);
      for (const SeriesId one : *present) {
        if (deletedInLogs(one, day->first)) continue;
        CO_TRY(co_await blocks.read(one, points));
        if (pacer_.spent(points.size())) CO_TRY(co_await pacer_.pause());
        keepWithin(range, points);
        if (points.empty()) continue;
        Points& all = found[one];
        all.insert(all.end(), points.begin(), points.end());
        count += points.size();
        if (tooMany()) co_return tooManySamples(mostBytes);
      }
    }
  }
  for (const SeriesId one : series) {
    Points& all = found[one];
    count -= all.size();
    applyLogs(one, range, all);
    count += all.size();
    if (pacer_.spent(all.size())) CO_TRY(co_await pacer_.pause());
    if (all.empty()) found.erase(one);
    if (tooMany()) co_return tooManySamples(mostBytes);
  }
  co_return found;
}

Task<Result<Points>> Reader::samples(SeriesId series, TimeRange range) {
  auto found = co_await samples(SeriesSet(1, &series), range, SIZE_MAX);
  CO_TRY(found);
  co_return std::move((*found)[series]);
}

Task<Result<std::map<SeriesId, Point>>> Reader::latest(SeriesSet series, TimeRange range) {
  std::map<SeriesId, Point> found;
  Points points;
  for (const SeriesId one : series) {
    points.clear();
    applyLogs(one, range, points);
    if (!points.empty()) found.emplace_hint(found.end(), one, points.back());
    if (pacer_.spent(points.size())) CO_TRY(co_await pacer_.pause());
  }
  // From here on `series` holds the series that may have a later point in an unread window.
  series &= catalog_->live;
  for (auto day = catalog_->days.rbegin(); day != catalog_->days.rend() && !series.isEmpty();
       ++day) {
    auto present = co_await index_.seriesOfDay(day->first);
    CO_TRY(present);
    for (auto window = day->second.windows.rbegin(); window != day->second.windows.rend();
         ++window) {
      const TimeRange times = TimeRange::ofWindow(window->first);
      if (!range.overlaps(times)) continue;
      WindowReader blocks(index_.tables, window->second);
      *present &= series;
      for (const SeriesId one : *present) {
        const auto known = found.find(one);
        const int64_t knownMs = known == found.end() ? 0 : known->second.timeMs;
        if (knownMs >= times.toMs) {
          series.remove(one);
        } else if (!deletedInLogs(one, day->first)) {
          CO_TRY(co_await blocks.read(one, points));
          if (pacer_.spent(points.size())) CO_TRY(co_await pacer_.pause());
          keepWithin(range, points);
          if (!points.empty() && points.back().timeMs > knownMs) found[one] = points.back();
        }
      }
    }
  }
  co_return found;
}

Task<Result<Rollups>> Reader::rollups(SeriesId series, Day first, Day last) {
  auto all = co_await days(series);
  CO_TRY(all);
  const std::set<Day> changed = daysInLogs(series);
  Rollups found;
  for (const Day day : *all) {
    if (day < first || day > last) continue;
    const auto stored = catalog_->days.find(day);
    if (stored != catalog_->days.end() && stored->second.rolledUp && !changed.contains(day)) {
      RunReader run(index_.tables, stored->second.rollups);
      CO_TRY(co_await readRollups(run, series, found));
      continue;
    }
    for (Window window = 0; window < kWindowsPerDay; ++window) {
      auto points = co_await samples(series, TimeRange::ofWindow(day * kWindowsPerDay + window));
      CO_TRY(points);
      rollUp(*points, found);
    }
  }
  co_return found;
}

}  // namespace cairn::client::views::timeseries
