// Decides what a compactor does next with the blocks and the index. Pure functions.
#pragma once

#include <set>

#include "client/views/timeseries/catalog.h"
#include "client/views/timeseries/settings.h"

namespace cairn::client::views::timeseries {

struct Job {
  enum Kind : uint8_t {
    kCloseDays,    // writers refuse the days up to `day`
    kDropDay,      // with its roll-ups
    kDropSamples,  // of a day; its roll-ups stay
    kMergeIndex,
    kMergeWindow,
    kRollUp,
  };
  Kind kind;
  Day day = 0;
  Window window = 0;
  size_t first = 0;  // a merge takes the runs or tables from this index to the newest

  bool operator==(const Job&) const = default;
};

struct Circumstances {
  Settings settings;
  int64_t nowMs = 0;
  bool thorough = false;           // compact as far as possible, whatever it costs
  std::set<Day> damagedDays = {};  // are not merged or rolled up
  Day firstUnsettledDay = 0;       // the days before it are closed, and no log has samples for them
};

// The part of the size limit that is set aside for the open log.
uint64_t logAllowance(const Settings& settings);
// True if the whole day is older than `ageMs`.
bool expired(Day day, uint64_t ageMs, int64_t nowMs);

// The blocks that retention will drop, and that no roll-up needs.
std::vector<TableId> expendableBlocks(const Catalog& catalog, const Circumstances& now);
std::optional<Job> nextRetentionJob(const Catalog& catalog, const Circumstances& now);
// Retention comes first.
std::optional<Job> nextJob(const Catalog& catalog, const Circumstances& now);

}  // namespace cairn::client::views::timeseries
