// A sealed log becomes one run for each window that it has samples for, and an index table.
#include "client/views/timeseries/compaction.h"

namespace cairn::client::views::timeseries {

Compaction::DaySets Compaction::hideDeleted(const Segment& segment) {
  DaySets deleted;
  for (const auto& [series, days] : segment.deletions())
    for (const auto& [day, ordinal] : days)
      if (catalog_.days.contains(day)) deleted[day].add(series);
  for (const auto& [day, series] : deleted) {
    StoredDay& stored = catalog_.days[day];
    if (!stored.rollups.blocks.empty()) stored.rollups.deleted |= series;
    for (auto& [window, runs] : stored.windows)
      for (Run& run : runs) run.deleted |= series;
  }
  return deleted;
}

Task<Result<Compaction::DaySets>> Compaction::writeRuns(Segment& segment) {
  DaySets added;
  std::map<Window, RunWriter> writers;
  Segment::Scan scan(segment);
  Points points;
  for (const SeriesId series : segment.sampled()) {
    scan.read(series, points);
    for (auto from = points.begin(), to = from; from != points.end(); from = to) {
      const Window window = windowOf(from->timeMs);
      to = std::ranges::upper_bound(from, points.end(), TimeRange::ofWindow(window).toMs, {},
                                    &Point::timeMs);
      if (window / kWindowsPerDay < catalog_.firstRawDay) continue;
      auto& writer =
          writers.try_emplace(window, store_.files, store_.geometry.blockBytes).first->second;
      CO_TRY(co_await writer.add(series, {from, to}));
      added[window / kWindowsPerDay].add(series);
      if (pacer_.spent(to - from)) CO_TRY(co_await pacer_.pause());
    }
  }
  // An import of one year has 4,380 windows, and each block waits for an fsync.
  constexpr size_t kRunsAtOnce = 32;
  while (!writers.empty()) {
    std::vector<Task<Result<Run>>> finishing;
    for (auto at = writers.begin(); at != writers.end() && finishing.size() < kRunsAtOnce; ++at)
      finishing.push_back(at->second.finish());
    auto runs = co_await whenAll(store_.files.env.reactor, std::move(finishing));
    for (Result<Run>& run : runs) {
      CO_TRY(run);
      run->lastLog = catalog_.firstLog;
      const Window window = writers.extract(writers.begin()).key();
      StoredDay& stored = catalog_.days[window / kWindowsPerDay];
      stored.windows[window].push_back(std::move(*run));
      stored.rolledUp = false;
    }
    CO_TRY(co_await pacer_.pause());
  }
  co_return added;
}

Task<Result<void>> Compaction::extendIndex(const Segment& segment, DaySets added, DaySets deleted) {
  for (const auto& [day, series] : deleted) added.try_emplace(day);
  DaySets changed;
  for (const auto& [day, series] : added) {
    auto before = co_await index().seriesOfDay(day);
    CO_TRY(before);
    SeriesSet after = (*before - deleted[day]) | series;
    if (after.isEmpty()) catalog_.days.erase(day);
    if (after != *before) changed[day] = std::move(after);
  }
  if (changed.empty() && segment.names().empty()) co_return Result<void>{};
  storage::TableBuilder table(store_.files);
  CO_TRY(co_await writeIndex(table, segment, changed, pacer_));
  catalog_.index.push_back(table.id());
  catalog_.indexBytes.push_back(table.sizeBytes());
  co_return Result<void>{};
}

Task<Result<void>> Compaction::flushLog() {
  if (const auto found = store_.segments().find(catalog_.firstLog);
      found != store_.segments().end()) {
    const std::shared_ptr<Segment> segment = found->second;
    DaySets deleted = hideDeleted(*segment);
    auto added = co_await writeRuns(*segment);
    CO_TRY(added);
    // Writers may have cached every number in the segment. A series without stored samples
    // therefore enters `live` too, and leaves it through retireSeries().
    SeriesSet mentioned = segment->sampled();
    for (const auto& [series, name] : segment->names()) mentioned.add(series);
    catalog_.live |= mentioned;
    for (const auto& [day, series] : *added) mentioned -= series;
    mayHaveEmptySeries_ |= !mentioned.isEmpty() || !deleted.empty();
    catalog_.nextSeries = std::max(catalog_.nextSeries, segment->nextSeries());
    CO_TRY(co_await extendIndex(*segment, std::move(*added), std::move(deleted)));
  }
  catalog_.retired.erase(++catalog_.firstLog);
  co_return Result<void>{};
}

}  // namespace cairn::client::views::timeseries
