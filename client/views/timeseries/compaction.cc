#include "client/views/timeseries/compaction.h"

namespace cairn::client::views::timeseries {

Compaction::Compaction(Store& store, std::shared_ptr<Handle> lock)
    : store_(store),
      lock_(std::move(lock)),
      pacer_(store.files.env.reactor, store.closing),
      catalog_(store.catalog()) {}

Task<Result<void>> Compaction::run(Job job) {
  CO_TRY(co_await pacer_.pause());
  switch (job.kind) {
    case Job::kMergeIndex:
      co_return co_await mergeIndex(job.first);
    case Job::kShrinkIndex:
      co_return co_await mergeIndex(0);
    case Job::kMergeWindow:
      co_return co_await mergeWindow(job);
    case Job::kRollUp:
      co_return co_await rollUpDay(job.day);
    case Job::kCloseDays:
      catalog_.firstOpenDay = std::max(catalog_.firstOpenDay, job.day + 1);
      break;
    case Job::kDropDay:
    case Job::kDropSamples:
      drop(job.day, job.kind == Job::kDropDay);
  }
  co_return Result<void>{};
}

Task<Result<void>> Compaction::mergeWindow(Job job) {
  auto& windows = catalog_.days.at(job.day).windows;
  std::vector<Run>& runs = windows.at(job.window);
  auto present = co_await index().seriesOfDay(job.day);
  CO_TRY(present);
  WindowReader reader(store_.tables, std::span(runs).subspan(job.first));
  RunWriter writer(store_.files, store_.geometry.blockBytes);
  Points points;
  for (const SeriesId series : *present) {
    CO_TRY(co_await reader.read(series, points));
    CO_TRY(co_await writer.add(series, points));
    if (pacer_.spent(points.size())) CO_TRY(co_await pacer_.pause());
  }
  auto merged = co_await writer.finish();
  CO_TRY(merged);
  merged->level = runs[job.first].level + 1;
  if (job.first != 0) merged->level = std::min(merged->level, runs[job.first - 1].level);
  merged->lastLog = runs.back().lastLog;
  runs.resize(job.first);
  if (!merged->blocks.empty()) runs.push_back(std::move(*merged));
  if (runs.empty()) windows.erase(job.window);
  co_return Result<void>{};
}

// If the roll-ups are up to date, this copies them without the deleted series.
Task<Result<void>> Compaction::rollUpDay(Day day) {
  StoredDay& stored = catalog_.days.at(day);
  auto present = co_await index().seriesOfDay(day);
  CO_TRY(present);
  RunReader former(store_.tables, stored.rollups);
  std::vector<WindowReader> windows;
  if (!stored.rolledUp) {
    co_await store_.tables.preload(stored.blocksOf(0, {}));
    for (const auto& [window, runs] : stored.windows) windows.emplace_back(store_.tables, runs);
  }
  RunWriter writer(store_.files, store_.geometry.blockBytes);
  Points points;
  for (const SeriesId series : *present) {
    Rollups rollups;
    if (stored.rolledUp) CO_TRY(co_await readRollups(former, series, rollups));
    for (WindowReader& window : windows) {
      CO_TRY(co_await window.read(series, points));
      rollUp(points, rollups);
      pacer_.spent(points.size());
    }
    CO_TRY(co_await writeRollups(writer, series, rollups));
    if (pacer_.spent(rollups.size())) CO_TRY(co_await pacer_.pause());
  }
  auto run = co_await writer.finish();
  CO_TRY(run);
  stored.rollups = std::move(*run);
  stored.rolledUp = true;
  co_return Result<void>{};
}

Task<Result<void>> Compaction::mergeIndex(size_t first) {
  SeriesSet keep = catalog_.live;
  for (const auto& [log, series] : catalog_.retired) keep |= series;
  // The empty set of a deleted day must stay while the day can get new samples: it hides the day's
  // set in older tables.
  Day firstDay = catalog_.firstRawDay;
  if (!catalog_.days.empty()) firstDay = std::min(firstDay, catalog_.days.begin()->first);
  const SeriesIndex inputs{store_.tables, std::span(catalog_.index).subspan(first)};
  storage::TableBuilder table(store_.files);
  CO_TRY(co_await inputs.mergeInto(table, keep, firstDay, pacer_));
  catalog_.index.resize(first);
  catalog_.indexBytes.resize(first);
  catalog_.index.push_back(table.id());
  catalog_.indexBytes.push_back(table.sizeBytes());
  co_return Result<void>{};
}

void Compaction::drop(Day day, bool withRollups) {
  StoredDay& stored = catalog_.days.at(day);
  stored.windows.clear();
  stored.rolledUp = true;
  catalog_.firstRawDay = std::max(catalog_.firstRawDay, day + 1);
  if (!withRollups) return;
  catalog_.days.erase(day);
  mayHaveEmptySeries_ = true;
}

Task<Result<void>> Compaction::retireSeries() {
  SeriesSet empty = catalog_.live;
  for (const auto& [day, stored] : catalog_.days) {
    auto present = co_await index().seriesOfDay(day);
    CO_TRY(present);
    empty -= *present;
  }
  if (empty.isEmpty()) co_return Result<void>{};
  catalog_.live -= empty;
  // A writer cannot open this log without reading the new manifest.
  catalog_.retired[catalog_.firstLog + store_.geometry.logs.maxLogs] |= empty;
  ++catalog_.retirements;
  co_return Result<void>{};
}

Task<Result<void>> Compaction::publish() {
  if (mayHaveEmptySeries_) CO_TRY(co_await retireSeries());
  co_return co_await store_.manifest.publish(catalog_.toManifest(), lock_);
}

}  // namespace cairn::client::views::timeseries
