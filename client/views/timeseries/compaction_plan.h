// Chooses the next step in the compaction of a time series view. The steps work on the blocks and
// on the index of series (catalog.h). Pure functions.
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
    // Drops the names of retired series (Catalog::retired) from the index. Requires: the logs that
    // may need these names are compacted; otherwise the names stay.
    kShrinkIndex,
  };
  Kind kind;
  Day day = 0;
  Window window = 0;
  // The position of a merge's oldest input in the window's list of runs (kMergeWindow) or in
  // Catalog::index (kMergeIndex). All newer entries of that list are inputs too.
  size_t first = 0;

  bool operator==(const Job&) const = default;
};

// Days that must be dropped whatever the settings say, because some of their blocks are removed.
struct Forfeit {
  Day samplesBefore = 0;
  Day rollupsBefore = 0;

  bool operator==(const Forfeit&) const = default;
};

struct Circumstances {
  Settings settings;
  int64_t nowMs = 0;               // by the client's clock or the MDS's, whichever is earlier
  int64_t skewMs = 0;              // how far the other clock is ahead
  bool thorough = false;           // if true, compact as far as possible, whatever it costs
  std::set<Day> damagedDays = {};  // these days are not merged or rolled up
  // The days before `firstUnsettledDay` get no more samples: writers refuse samples for those days,
  // and no uncompacted log holds such samples.
  Day firstUnsettledDay = 0;
  // Runs that must be rewritten even if only a few of their series are deleted. Each run is
  // identified by its first table, as in runsWithDeletions().
  std::set<TableId> runsToPurge = {};
  bool indexMayShrink = false;  // true if the index may hold names of retired series
  // If true, Job::kMergeIndex and Job::kShrinkIndex are put off. Sometimes kShrinkIndex alone might
  // bring the view within its size limit (Settings::maxBytes). In that case, the jobs that drop
  // data to meet the limit are put off too.
  bool noRoomForIndex = false;
  // If true, Job::kMergeWindow and Job::kRollUp are put off, unless retention or the size limit
  // needs them to free space.
  bool noRoomForBlocks = false;
  Forfeit forfeit = {};
};

struct Expendable {
  std::vector<TableId> blocks;
  Forfeit forfeit;  // covers `blocks` and Circumstances::forfeit
};

// Returns how many bytes of Settings::maxBytes are reserved for the log to which writers append.
uint64_t logAllowance(const Settings& settings);
// True if the whole day is older than `ageMs`.
bool expired(Day day, uint64_t ageMs, int64_t nowMs);

// Returns the blocks that are due to be dropped under the retention settings. A block whose samples
// must still be rolled up is not included. The index does not count towards the size limit here.
// Nor do the days with deletions, in the catalog or in `deletedInLogs`: their future size is
// unknown.
Expendable expendableBlocks(const Catalog& catalog, const Circumstances& now,
                            const std::set<Day>& deletedInLogs = {});
std::optional<Job> nextRetentionJob(const Catalog& catalog, const Circumstances& now);
// Returns the first table of each run that still holds deleted series.
std::set<TableId> runsWithDeletions(const Catalog& catalog);
// Returns a *required* job: a retention job, or a job that rewrites one of `now.runsToPurge`.
// Retention jobs enforce the age limits and the size limit.
// Exception: the size limit is skipped while a run outside `now.runsToPurge` holds deleted series.
// To enforce that limit, a job would first have to rewrite the run. Continual deletions could then
// produce required jobs without end.
std::optional<Job> nextRequiredJob(const Catalog& catalog, const Circumstances& now);
// Returns a required job if there is one; otherwise any other job that is due.
std::optional<Job> nextJob(const Catalog& catalog, const Circumstances& now);

}  // namespace cairn::client::views::timeseries
