#include "client/views/timeseries/compaction_plan.h"

#include "client/views/storage/shared_log.h"
#include "client/views/timeseries/rollup.h"

namespace cairn::client::views::timeseries {

namespace {

constexpr size_t kFanIn = 8;
constexpr uint64_t kCheapRewriteBytes = 1 * kMiB;

// A window is closed when its time is over and the last compacted log had no samples for it.
bool isClosed(const Catalog& catalog, Window window, const Run& newest, const Circumstances& now) {
  return now.thorough ||
         (TimeRange::ofWindow(window).toMs < now.nowMs && newest.lastLog + 1 < catalog.firstLog);
}

bool worthPurging(const Run& run, uint64_t columnsPerSeries, const Circumstances& now) {
  const uint64_t hidden = run.deleted.cardinality() * columnsPerSeries;
  return hidden != 0 && (now.thorough || hidden * kFanIn >= run.columns);
}

std::optional<size_t> firstRunToMerge(std::span<const Run> runs, bool closed,
                                      const Circumstances& now) {
  uint64_t total = 0;
  for (const Run& run : runs) total += run.sizeBytes();
  // A few late samples do not justify rewriting a large block.
  const uint64_t late = total - runs.front().sizeBytes();
  if (closed && late != 0 &&
      (now.thorough || total <= kCheapRewriteBytes || late * kFanIn >= total))
    return 0;
  for (size_t i = 0; i < runs.size(); ++i)
    if (worthPurging(runs[i], 1, now)) return i;
  // Levels do not rise from the oldest run to the newest.
  for (size_t i = 0; i + kFanIn <= runs.size(); ++i)
    if (runs[i].level <= runs[i + kFanIn - 1].level) return i;
  return {};
}

// Keeps each table larger than all newer ones together, so their number is logarithmic.
std::optional<size_t> firstIndexTableToMerge(std::span<const uint64_t> sizes, bool thorough) {
  std::optional<size_t> first;
  uint64_t newer = 0;
  for (size_t i = sizes.size(); i-- > 0; newer += sizes[i])
    if (newer != 0 && (thorough || sizes[i] <= newer)) first = i;
  return first;
}

}  // namespace

uint64_t logAllowance(const Settings& settings) {
  return std::min(settings.maxBytes / 8, storage::LogLimits().logBytes);
}

bool expired(Day day, uint64_t ageMs, int64_t nowMs) {
  return nowMs - TimeRange::ofDay(day).toMs > static_cast<int64_t>(ageMs);
}

std::optional<Job> nextRetentionJob(const Catalog& catalog, const Circumstances& now) {
  if (catalog.days.empty()) return {};
  const Settings& settings = now.settings;
  const bool tooLarge = settings.maxBytes != kUnlimited &&
                        catalog.sizeBytes() + logAllowance(settings) > settings.maxBytes;
  const auto losesSamples = [&](Day day) {
    return day < catalog.firstRawDay ||
           expired(day, tooLarge ? 0 : settings.retentionMs, now.nowMs);
  };
  const Day oldest = catalog.days.begin()->first;
  if (losesSamples(oldest) && expired(oldest, settings.rollupRetentionMs, now.nowMs))
    return Job{Job::kDropDay, oldest};
  if (const auto raw = catalog.days.lower_bound(catalog.firstRawDay);
      raw != catalog.days.end() && losesSamples(raw->first)) {
    const bool ready = raw->second.rolledUp || now.damagedDays.contains(raw->first);
    return Job{ready ? Job::kDropSamples : Job::kRollUp, raw->first};
  }
  if (tooLarge && oldest < catalog.firstRawDay) return Job{Job::kDropDay, oldest};
  return {};
}

std::optional<Job> nextJob(const Catalog& catalog, const Circumstances& now) {
  if (auto job = nextRetentionJob(catalog, now)) return job;
  if (const auto first = firstIndexTableToMerge(catalog.indexBytes, now.thorough))
    return Job{.kind = Job::kMergeIndex, .first = *first};
  for (const auto& [day, stored] : catalog.days) {
    if (now.damagedDays.contains(day)) continue;
    bool dayClosed = expired(day, 0, now.nowMs);
    for (const auto& [window, runs] : stored.windows) {
      const bool closed = isClosed(catalog, window, runs.back(), now);
      if (const auto first = firstRunToMerge(runs, closed, now))
        return Job{Job::kMergeWindow, day, window, *first};
      dayClosed = dayClosed && closed;
    }
    if ((dayClosed && !stored.rolledUp) || worthPurging(stored.rollups, Rollup::kFigures, now))
      return Job{Job::kRollUp, day};
  }
  return {};
}

}  // namespace cairn::client::views::timeseries
