// The failed direct writes (those that bypass the page cache) of one open file.
//
// If such a write would have ended past the kernel's cached size, Linux truncates the file to the
// cached size. That truncation looks like ftruncate(2) (fs/fuse/file.c, fuse_direct_IO). It must
// not remove data that other clients have written since. So the mount pushes the current size to
// the kernel before returning the error, and then ignores a matching truncation from the same
// thread.
//
// One reactor thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "common/base/units.h"

namespace cairn::client {

class FailedWrites {
 public:
  // `caller`: the thread.
  // `size`: the file size, or 0 if unknown. The kernel's cached size is at least `size`.
  // `end`: where the write would have ended.
  void failed(uint32_t caller, uint64_t size, uint64_t end, TimePoint now) {
    std::erase_if(all_, [&](const Failed& f) { return now - f.at > kFollows; });
    all_.push_back({caller, size, std::max(end, size + 1), now});
  }
  // Call when the thread was killed during a write. The kernel's cached size is then unknown.
  void killed(uint32_t caller, TimePoint now) { failed(caller, 0, UINT64_MAX, now); }
  // Call when the thread writes again. Any truncation for its earlier write has arrived by then.
  void writes(uint32_t caller) {
    std::erase_if(all_, [&](const Failed& f) { return f.caller == caller; });
  }
  // Whether a truncation to `size` results from a failed write. Each failure matches once.
  [[nodiscard]] bool explain(uint32_t caller, uint64_t size, TimePoint now) {
    auto it = std::ranges::find_if(all_, [&](const Failed& f) {
      return f.caller == caller && size >= f.size && size < f.end && now - f.at <= kFollows;
    });
    if (it == all_.end()) return false;
    all_.erase(it);
    return true;
  }

 private:
  // How long after a failure a truncation still matches it. The kernel sends the truncation before
  // the caller's system call returns.
  static constexpr Duration kFollows = std::chrono::seconds(2);
  struct Failed {
    uint32_t caller;
    uint64_t size, end;
    TimePoint at;
  };
  std::vector<Failed> all_;
};

}  // namespace cairn::client
