// Decides how far a sequential reader fetches beyond its usual read-ahead. Does no I/O. One reactor
// thread. README.md, "Wide streams", explains the purpose.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/units.h"

namespace cairn::client {

// The state of one run of sequential reads.
class WideWindow {
 public:
  // `missed`: the data was not in the cache yet, so the reader waits for it.
  void noteRead(uint64_t offset, uint64_t length, bool missed, TimePoint now);
  // The distance from the reader up to which data is worth fetching. It is 0 until the usual
  // read-ahead of `readaheadBytes` has proved slow.
  uint64_t reachBytes(uint64_t readaheadBytes);
  // The file offset up to which the chunk has been requested; 0 at first. The caller advances this
  // offset, and requests only data past it. So data that is evicted or unreadable is not requested
  // again and again.
  uint64_t& requestedTo(uint32_t chunk) { return requestedTo_[chunk]; }

  uint64_t reader = 0;  // from WideReaders::newReader(); 0 until the run is long

 private:
  bool begun_ = false;
  bool fromStart_ = false;  // the run began at the start of the file
  // True once the usual read-ahead has proved slow. Stays true even when the wider fetching has
  // made the reader fast.
  bool slow_ = false;
  uint64_t missedBytes_ = 0;
  // The reader has recently read `recentBytes_` within `recentTime_`.
  uint64_t recentBytes_ = 0;
  Duration recentTime_{};
  TimePoint lastRead_{};
  std::map<uint32_t, uint64_t> requestedTo_;
};

// Divides memory equally among the long sequential readers of a mount.
class WideReaders {
 public:
  explicit WideReaders(uint64_t memoryBytes) : memoryBytes_(memoryBytes) {}

  uint64_t newReader() { return ++readers_; }
  // Returns the share of `reader`. A reader counts for one second after this call, or until
  // leave().
  uint64_t shareOf(uint64_t reader, TimePoint now);
  void leave(uint64_t reader) { lastRead_.erase(reader); }

 private:
  const uint64_t memoryBytes_;
  uint64_t readers_ = 0;
  std::map<uint64_t, TimePoint> lastRead_;
};

}  // namespace cairn::client
