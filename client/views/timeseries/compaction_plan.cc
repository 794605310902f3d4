#include "client/views/timeseries/compaction_plan.h"

#include <numeric>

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

uint64_t excessBytes(const Catalog& catalog, const Settings& settings) {
  if (settings.maxBytes == kUnlimited) return 0;
  return std::max(catalog.sizeBytes() + logAllowance(settings), settings.maxBytes) -
         settings.maxBytes;
}

// The part of the excess that Job::kShrinkIndex can never remove.
uint64_t certainExcessBytes(const Catalog& catalog, const Settings& settings) {
  const uint64_t excess = excessBytes(catalog, settings);
  return excess -
         std::min(excess, std::reduce(catalog.indexBytes.begin(), catalog.indexBytes.end()));
}

bool hasDeletions(const Run& run) {
  return !run.deleted.isEmpty();
}

// The most bytes that erasing the deleted series can free in blocks.
uint64_t purgeableBytes(const Catalog& catalog, const Circumstances& now,
                        const std::set<Day>& deletedInLogs) {
  uint64_t sum = 0;
  for (const auto& [day, stored] : catalog.days) {
    uint64_t bytes = stored.rollups.sizeBytes();
    bool marked = hasDeletions(stored.rollups);
    for (const auto& [window, runs] : stored.windows)
      for (const Run& run : runs) {
        bytes += run.sizeBytes();
        marked = marked || hasDeletions(run);
      }
    if (deletedInLogs.contains(day) || (marked && !now.damagedDays.contains(day))) sum += bytes;
  }
  return sum;
}

bool losesSamples(Day day, uint64_t ageMs, const Circumstances& now) {
  return day < now.forfeit.samplesBefore || expired(day, ageMs, now.nowMs);
}

// Requires: the day loses its samples, or has lost them.
bool losesRollups(Day day, const Circumstances& now) {
  return day < now.forfeit.rollupsBefore || expired(day, now.settings.rollupRetentionMs, now.nowMs);
}

// The job that rewrites the first run for which `wanted` returns true.
std::optional<Job> nextPurge(const Catalog& catalog, const Circumstances& now,
                             std::predicate<const Run&> auto wanted) {
  for (const auto& [day, stored] : catalog.days) {
    if (now.damagedDays.contains(day)) continue;
    for (const auto& [window, runs] : stored.windows)
      for (size_t i = 0; i < runs.size(); ++i)
        if (wanted(runs[i])) return Job{Job::kMergeWindow, day, window, i};
    if (wanted(stored.rollups)) return Job{Job::kRollUp, day};
  }
  return {};
}

// The next step towards dropping the samples that are older than `ageMs`.
std::optional<Job> nextExpiry(const Catalog& catalog, uint64_t ageMs, const Circumstances& now) {
  const auto raw = catalog.days.lower_bound(catalog.firstRawDay);
  if (raw == catalog.days.end() || !losesSamples(raw->first, ageMs, now)) return {};
  Day day = raw->first;
  if (day >= now.firstUnsettledDay) {
    for (auto at = raw;
         at != catalog.days.end() && losesSamples(at->first, now.settings.retentionMs, now); ++at)
      day = at->first;
    return Job{Job::kCloseDays, day};
  }
  if (losesRollups(day, now)) return Job{Job::kDropDay, day};
  const bool ready = raw->second.rolledUp || now.damagedDays.contains(day);
  return Job{ready ? Job::kDropSamples : Job::kRollUp, day};
}

std::optional<Job> nextAgeJob(const Catalog& catalog, const Circumstances& now) {
  if (catalog.days.empty()) return {};
  const Day oldest = catalog.days.begin()->first;
  if (oldest < catalog.firstRawDay && losesRollups(oldest, now)) return Job{Job::kDropDay, oldest};
  return nextExpiry(catalog, now.settings.retentionMs, now);
}

std::optional<Job> nextSizeJob(const Catalog& catalog, const Circumstances& now) {
  if (catalog.days.empty() || excessBytes(catalog, now.settings) == 0) return {};
  // Deleted series give up their room before live ones do.
  if (auto job = nextPurge(catalog, now, hasDeletions)) return job;
  const Day oldest = catalog.days.begin()->first;
  auto job = nextExpiry(catalog, 0, now);
  // Roll-ups go only after the samples of all past days. If the clocks disagree on which days are
  // past, this is left to another client.
  const auto raw = catalog.days.lower_bound(catalog.firstRawDay);
  const bool mayBePast =
      raw != catalog.days.end() && expired(raw->first, 0, now.nowMs + now.skewMs);
  if (!job && !mayBePast && oldest < catalog.firstRawDay) job = Job{Job::kDropDay, oldest};
  if (!job || !now.indexMayShrink || certainExcessBytes(catalog, now.settings) != 0) return job;
  if (now.noRoomForIndex) return {};
  return Job{Job::kShrinkIndex};
}

}  // namespace

uint64_t logAllowance(const Settings& settings) {
  return std::min(settings.maxBytes / 8, storage::LogLimits().logBytes);
}

bool expired(Day day, uint64_t ageMs, int64_t nowMs) {
  return nowMs - TimeRange::ofDay(day).toMs > static_cast<int64_t>(ageMs);
}

Expendable expendableBlocks(const Catalog& catalog, const Circumstances& now,
                            const std::set<Day>& deletedInLogs) {
  Expendable found{{}, now.forfeit};
  // With room, the size limit would take these days too, after all purges and a shrunk index.
  uint64_t excess = certainExcessBytes(catalog, now.settings);
  excess -= std::min(excess, purgeableBytes(catalog, now, deletedInLogs));
  const auto add = [&found](Day day, const Run& run) {
    for (const Block& block : run.blocks) found.blocks.push_back(block.table);
    found.forfeit.samplesBefore = std::max(found.forfeit.samplesBefore, day + 1);
  };
  for (const auto& [day, stored] : catalog.days) {
    if (day >= catalog.firstRawDay &&
        !losesSamples(day, excess != 0 ? 0 : now.settings.retentionMs, now))
      break;
    const bool whole = losesRollups(day, now);
    if (whole) {
      excess -= std::min(excess, stored.rollups.sizeBytes());
      add(day, stored.rollups);
      found.forfeit.rollupsBefore = std::max(found.forfeit.rollupsBefore, day + 1);
    }
    for (const auto& [window, runs] : stored.windows)
      for (const Run& run : runs) {
        excess -= std::min(excess, run.sizeBytes());
        if (stored.rolledUp || whole) add(day, run);
      }
  }
  return found;
}

std::optional<Job> nextRetentionJob(const Catalog& catalog, const Circumstances& now) {
  if (auto job = nextAgeJob(catalog, now)) return job;
  return nextSizeJob(catalog, now);
}

std::set<TableId> runsWithDeletions(const Catalog& catalog) {
  std::set<TableId> tables;
  const auto note = [&tables](const Run& run) {
    if (hasDeletions(run) && !run.blocks.empty()) tables.insert(run.blocks.front().table);
  };
  for (const auto& [day, stored] : catalog.days) {
    note(stored.rollups);
    for (const auto& [window, runs] : stored.windows) std::ranges::for_each(runs, note);
  }
  return tables;
}

std::optional<Job> nextRequiredJob(const Catalog& catalog, const Circumstances& now) {
  if (auto job = nextAgeJob(catalog, now)) return job;
  const auto listed = [&now](const Run& run) {
    return !run.blocks.empty() && now.runsToPurge.contains(run.blocks.front().table);
  };
  if (auto job = nextPurge(catalog, now, listed)) return job;
  if (nextPurge(catalog, now, hasDeletions)) return {};
  return nextSizeJob(catalog, now);
}

std::optional<Job> nextJob(const Catalog& catalog, const Circumstances& now) {
  if (auto job = nextRequiredJob(catalog, now)) return job;
  if (auto job = nextSizeJob(catalog, now)) return job;
  if (const auto first = firstIndexTableToMerge(catalog.indexBytes, now.thorough);
      first && !now.noRoomForIndex)
    return Job{.kind = Job::kMergeIndex, .first = *first};
  if (now.noRoomForBlocks) return {};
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
