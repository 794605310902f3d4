// Decides what a compactor does next with the blocks and the index. Pure functions.
#pragma once

#include <set>

#include "client/views/timeseries/catalog.h"
#include "client/views/timeseries/settings.h"

namespace cairn::client::views::timeseries {

struct Job {
  enum Kind : uint8_t {
    kCloseDays,    // makes writers refuse samples for `day` and all earlier days
    kDropDay,      // drops the samples and the roll-ups of `day`
    kDropSamples,  // drops the samples of `day`, but keeps its roll-ups
    kMergeIndex,
    kMergeWindow,
    kRollUp,
  };
  Kind kind;
  Day day = 0;
  Window window = 0;
  size_t first = 0;  // a merge takes the runs or tables from this position to the newest

  bool operator==(const Job&) const = default;
};

struct Circumstances {
  Settings settings;
  int64_t nowMs = 0;
  bool thorough = false;           // if true, compact as far as possible, whatever it costs
  std::set<Day> damagedDays = {};  // these days are not merged or rolled up
  // All days before this day are closed to writers, and no log has samples for them.
  Day firstUnsettledDay = 0;
};

// The part of the size limit that is set aside for the open log.
uint64_t logAllowance(const Settings& settings);
// True if the whole day is older than `ageMs`.
bool expired(Day day, uint64_t ageMs, int64_t nowMs);

// The blocks that retention will drop, and that no roll-up needs.
std::vector<TableId> expendableBlocks(const Catalog& catalog, const Circumstances& now);
std::optional<Job> nextRetentionJob(const Catalog& catalog, const Circumstances& now);
// Returns a retention job if one is due; otherwise a merge or a roll-up, if one is due.
std::optional<Job> nextJob(const Catalog& catalog, const Circumstances& now);

}  // namespace cairn::client::views::timeseries
