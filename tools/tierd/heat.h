// Finds hot files and pins them to their first stage for a while; the next pass moves them. Only
// reads that reach an OSD count: the others do not load the slow disks. In memory only; one thread.
#pragma once

#include <unordered_map>

#include "tools/tierd/link.h"

namespace cairn::tiering {

// For each chunk, in which of the last kHeatPeriods periods it was read. Pure.
class ReadHistory {
 public:
  // The number of these periods if this is the first read of its period, otherwise 0.
  unsigned note(ChunkId chunk, int64_t period);
  // Forgets chunks without a read in the window; if too many are left, those with the oldest reads.
  void trim(int64_t period, size_t limit = 1u << 20);

 private:
  struct Reads {
    int64_t last = 0;
    uint64_t periods = 0;  // bit n: it was read in period last - n
  };
  std::unordered_map<ChunkId, Reads> chunks_;
};

class Heat {
 public:
  // `link` and `stop` outlive it. `mine`: whether this daemon looks after the file.
  Heat(Link& link, Event& stop, std::function<bool(InodeId)> mine)
      : link_(link), stop_(stop), mine_(std::move(mine)) {}

  // Takes the periods and thresholds from the rules.
  void follow(const std::vector<PlacedPolicy>& policies);
  // Until `stop`.
  Task<void> run();

 private:
  struct Scale {
    unsigned fewestReads = kHeatPeriods;  // of the rules with this period
    ReadHistory history;
  };
  using Counts = std::map<Duration, unsigned>;  // periods with reads, by their length
  Task<void> collect(std::string address, Duration within, std::map<InodeId, Counts>& warm);
  Task<Result<void>> pinIfHot(InodeId ino, Counts counts);

  Link& link_;
  Event& stop_;
  const std::function<bool(InodeId)> mine_;
  std::map<Duration, Scale> scales_;
};

}  // namespace cairn::tiering
