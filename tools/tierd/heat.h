// Finds hot (often read) files, and pins each one for a while to the first stage of its rule. The
// next pass of cairn-tierd then moves the pinned file to that stage. A read counts only if it
// reaches an OSD, because reads from a cache put no load on the slow disks. The read counts are
// kept only in memory. One thread.
#pragma once

#include <unordered_map>

#include "tools/tierd/link.h"

namespace cairn::tiering {

// Time is divided into numbered *periods* of the length Rule::heatPeriod; a `period` argument is
// such a number. For each chunk, this class records in which of the last kHeatPeriods periods the
// chunk was read. No I/O.
class ReadHistory {
 public:
  // Records a read. Returns in how many of the last kHeatPeriods periods the chunk was read. If a
  // read of the chunk is already recorded for `period` or later, does nothing and returns 0.
  unsigned note(ChunkId chunk, int64_t period);
  // Forgets the chunks that were not read in the last kHeatPeriods periods. If more than `limit`
  // chunks remain, also forgets those whose last read is oldest.
  void trim(int64_t period, size_t limit = 1u << 20);

 private:
  struct Reads {
    int64_t last = 0;
    uint64_t periods = 0;  // bit n is set if the chunk was read in period `last` - n
  };
  std::unordered_map<ChunkId, Reads> chunks_;
};

class Heat {
 public:
  // `link` and `stop` must outlive this object. `mine` returns true if this daemon is responsible
  // for the file.
  Heat(Link& link, Event& stop, std::function<bool(InodeId)> mine)
      : link_(link), stop_(stop), mine_(std::move(mine)) {}

  // Takes the period lengths (Rule::heatPeriod) and thresholds (Rule::heatReads) from the rules.
  void follow(const std::vector<PlacedPolicy>& policies);
  // Runs until `stop` is set.
  Task<void> run();

 private:
  struct Scale {
    // The lowest Rule::heatReads among the rules with this period length.
    unsigned fewestReads = kHeatPeriods;
    ReadHistory history;
  };
  using Counts = std::map<Duration, unsigned>;  // period length -> number of periods with reads
  Task<void> collect(std::string address, Duration within, std::map<InodeId, Counts>& warm);
  Task<Result<void>> pinIfHot(InodeId ino, Counts counts);

  Link& link_;
  Event& stop_;
  const std::function<bool(InodeId)> mine_;
  std::map<Duration, Scale> scales_;
};

}  // namespace cairn::tiering
