// Batches the syncs of a file. Each caller of sync() waits for a File::sync() that starts after its
// call; concurrent callers share that File::sync(). One reactor thread.
#pragma once

#include "common/disk/disk.h"
#include "common/reactor/sync.h"

namespace cairn::osd {

class GroupSync {
 public:
  GroupSync(Reactor& reactor, File& file) : file_(file), done_(reactor) {}

  // When sync() completes, all writes that completed before the call are durable. After one failure
  // every later call fails, because the kernel may have dropped the pages of the failed fsync.
  Task<Result<void>> sync() {
    const uint64_t mine = started_ + 1;
    while (finished_ < mine && !failed_) {
      if (running_) {
        done_.reset();
        co_await done_.wait();
        continue;
      }
      running_ = true;
      uint64_t round = ++started_;
      auto synced = co_await file_.sync();
      running_ = false;
      if (!synced) failed_ = std::move(synced).error();
      finished_ = round;
      done_.set();
    }
    if (failed_) co_return fail(*failed_);
    co_return Result<void>();
  }

 private:
  File& file_;
  Event done_;
  uint64_t started_ = 0, finished_ = 0;  // counts of File::sync() calls
  bool running_ = false;
  std::optional<Error> failed_;
};

}  // namespace cairn::osd
