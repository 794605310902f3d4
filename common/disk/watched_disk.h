// A Disk wrapper that detects a disk which returns no errors, but stalls operations.
//
// Latency alone is a poor measure: even on a good disk, the last of many operations waits for all
// the others. Instead, time counts as lost while the oldest operation has waited longer than a
// single operation should take. Each completed operation is credited with the time that a slow hard
// disk would need for it. So a burst of large writes leaves no lost time, while a disk that takes a
// second per operation loses most of its time.
//
// Opening and removing are not watched. One reactor thread.
#pragma once

#include <list>

#include "common/disk/disk.h"
#include "common/reactor/clock.h"

namespace cairn {

class WatchedDisk final : public Disk {
 public:
  // An operation that takes longer is slow, whatever the disk.
  static constexpr Duration kSlow = 500ms;

  // `disk` and `clock` must outlive this object, which must outlive the files that it opens.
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

  // The recently lost time. It decays at a fifth of real time. Call this several times a second: a
  // long gap between checks means that the process was stalled, and is not charged to the disk.
  [[nodiscard]] Duration lost();
  // When an operation was last seen to be slow.
  [[nodiscard]] TimePoint slowAt() {
    look();
    return slowAt_;
  }
  // Resets the lost time.
  void forgive() { lost_ = {}; }
  // For how long the oldest operation has been under way; zero when none is.
  [[nodiscard]] Duration oldest() const {
    return began_.empty() ? Duration::zero() : clock_.now() - began_.front();
  }
  // Tests an idle disk: reads `into` from the largest file, at a position derived from `where`, and
  // syncs that file.
  Task<void> probe(Buffer into, uint64_t where);

 private:
  class Watched;
  using Began = std::list<TimePoint>;  // start times of operations in flight, oldest first
  void look();

  Disk& disk_;
  const Clock& clock_;
  Began began_;
  std::list<Watched*> files_;
  Duration lost_{};
  TimePoint lookedAt_{}, slowAt_{};
};

}  // namespace cairn
