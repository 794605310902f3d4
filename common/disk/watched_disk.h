// A Disk wrapper that detects when the disk stalls operations without returning errors.
//
// Latency alone is a poor measure: even on a good disk, the last of many operations waits for all
// the others. Instead, this class measures *lost time*:
//   - While the oldest operation in flight is older than kSlow, lost time grows by 1 s per second.
//     Otherwise lost time shrinks by 0.2 s per second.
//   - Each completed operation reduces lost time by the time that a slow hard disk would need for
//     that operation: about 15 ms for a small read.
// During a burst of large writes, a good disk completes enough work to cancel the growth, so no
// lost time remains. But if a disk takes a second per operation, much of the elapsed time counts as
// lost.
//
// Files in different directories count as different devices, for example a hard disk in /dev and a
// cache on an SSD. A completed operation reduces the lost time only if it ran on the device that
// last made the lost time grow.
//
// Opening, removing and discarding are not watched. One reactor thread.
#pragma once

#include <list>

#include "common/disk/disk.h"
#include "common/reactor/clock.h"

namespace cairn {

// Sums over the completed operations of a WatchedDisk. `ioErrors` covers all devices, and the other
// fields cover the device with the largest file.
struct DiskTotals {
  struct Ops {
    uint64_t count = 0, bytes = 0;
    Duration latency{};
  };
  Ops reads = {}, writes = {};  // a sync counts as a write
  Duration busy{};              // the time with an operation in flight
  uint64_t ioErrors = 0;
};

class WatchedDisk final : public Disk {
 public:
  // An operation that takes longer than this counts as slow on any kind of disk.
  static constexpr Duration kSlow = 500ms;

  // `disk` and `clock` must outlive this object. This object must outlive the files that it opens.
  WatchedDisk(Disk& disk, const Clock& clock) : disk_(disk), clock_(clock) {}
  WatchedDisk(const WatchedDisk&) = delete;
  WatchedDisk& operator=(const WatchedDisk&) = delete;

  Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) override;
  Task<Result<bool>> makeDirectory(std::string path) override {
    return disk_.makeDirectory(std::move(path));
  }
  Task<Result<void>> remove(std::string path) override { return disk_.remove(std::move(path)); }
  Task<Result<uint64_t>> freeBytes(std::string path) override {
    return disk_.freeBytes(std::move(path));
  }

  // Updates and returns the lost time. Call this several times a second, because the time between
  // two updates counts as at most 0.3 s. The reason for this cap is that a longer gap may be a
  // stall of the process, not of the disk.
  [[nodiscard]] Duration lost();
  // The last time at which an operation in flight was seen to be older than kSlow.
  [[nodiscard]] TimePoint slowAt() {
    look();
    return slowAt_;
  }
  // Resets the lost time.
  void forgive() { lost_ = {}; }
  // The age of the oldest operation in flight; zero if there is none.
  [[nodiscard]] Duration oldest() const {
    return began_.empty() ? Duration::zero() : clock_.now() - began_.front().at;
  }
  [[nodiscard]] const DiskTotals& totals() const { return totals_; }
  // Tests an idle disk: reads from each device's largest open file into `into`, and syncs it.
  // `where` may be any number; it selects the position of the read.
  Task<void> probe(Buffer into, uint64_t where);

 private:
  class Watched;
  using Device = size_t;  // the hash of a directory's path
  struct Start {
    TimePoint at;
    Device device;
  };
  using Began = std::list<Start>;  // the operations in flight, oldest first
  void look();

  Disk& disk_;
  const Clock& clock_;
  Began began_;
  std::list<Watched*> files_;
  Duration lost_{};
  Device blamed_ = 0;  // the device that last made `lost_` grow
  Device main_ = 0;    // has the largest file
  uint64_t largestBytes_ = 0, mainInFlight_ = 0;
  DiskTotals totals_;
  TimePoint lookedAt_{}, slowAt_{};
};

}  // namespace cairn
