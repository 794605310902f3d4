// Decides what a compactor does next with the blocks and the index (catalog.h). Pure functions.
//   - A *window* is a period of two hours.
//   - A *roll-up* summarizes the samples of a series by their minimum, maximum, sum and count.
//   - A *run* holds either the samples that one compaction wrote for one window, or the roll-ups of
//     one day.
//   - A *block* is one table file of a run.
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
  // A merge takes the window's runs (kMergeWindow) or the tables of Catalog::index (kMergeIndex),
  // from this position to the newest.
  size_t first = 0;

  bool operator==(const Job&) const = default;
};

struct Circumstances {
  Settings settings;
  int64_t nowMs = 0;
  bool thorough = false;           // if true, compact as far as possible, whatever it costs
  std::set<Day> damagedDays = {};  // these days are not merged or rolled up
  // The days before this one get no more samples: writers refuse them, and no log holds any.
  Day firstUnsettledDay = 0;
};

// The bytes of Settings::maxBytes that are set aside for the log that writers append to.
uint64_t logAllowance(const Settings& settings);
// True if the whole day is older than `ageMs`.
bool expired(Day day, uint64_t ageMs, int64_t nowMs);

// The blocks that retention will drop, except those whose samples must first be rolled up.
std::vector<TableId> expendableBlocks(const Catalog& catalog, const Circumstances& now);
std::optional<Job> nextRetentionJob(const Catalog& catalog, const Circumstances& now);
// Returns a retention job if one is due; otherwise a merge or a roll-up, if one is due.
std::optional<Job> nextJob(const Catalog& catalog, const Circumstances& now);

}  // namespace cairn::client::views::timeseries
