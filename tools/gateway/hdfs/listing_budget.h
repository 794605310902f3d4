// A listing sorts its entries in memory, one batch at a time. This budget limits the entries of all
// listings together. One reactor thread.
#pragma once

#include <algorithm>
#include <memory>

#include "common/reactor/sync.h"
#include "common/reactor/task.h"

namespace cairn::hdfs {

class ListingBudget {
 public:
  static constexpr uint64_t kMostPerBatch = 100'000;  // about 25 MB
  static constexpr uint64_t kMostInAll = 10 * kMostPerBatch;
  // A batch up to this size is not counted, so small directories never wait behind large ones.
  static constexpr uint64_t kUncounted = 256;

  // The right to hold `entries` entries, until the share is destroyed. The budget must outlive it.
  struct Share {
    struct GiveBack {
      uint64_t entries;
      void operator()(Semaphore* free) const { free->release(entries); }
    };
    uint64_t entries;
    std::unique_ptr<Semaphore, GiveBack> counted;
  };

  explicit ListingBudget(Reactor& reactor) : free_(reactor, kMostInAll) {}

  // Waits until there is room for one batch of a directory with this many entries.
  Task<Share> reserve(uint64_t entries) {
    if (entries <= kUncounted) co_return Share{kUncounted, nullptr};
    entries = std::min(entries, kMostPerBatch);
    ++waiting_;
    co_await free_.acquire(entries);
    --waiting_;
    co_return Share{entries, {&free_, {entries}}};
  }
  // True if a listing waits in reserve().
  [[nodiscard]] bool wanted() const { return waiting_ != 0; }

 private:
  Semaphore free_;
  uint64_t waiting_ = 0;
};

}  // namespace cairn::hdfs
