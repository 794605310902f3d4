// The failed direct writes (those that bypass the page cache) of one open file.
//
// The kernel caches the file's size. If a direct write past the cached size fails, Linux truncates
// the file to the cached size (fs/fuse/file.c, fuse_direct_IO). To the mount, this truncation looks
// like an ftruncate(2). Carrying it out could remove data that other clients have appended. So the
// mount pushes the current size to the kernel before returning the write's error. The mount then
// ignores a matching truncation from the thread that made the write (see explain()).
//
// One reactor thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "client/core/crash_notes.h"
#include "common/base/units.h"

namespace cairn::client {

class FailedWrites {
 public:
  // After this call, each failed write is also recorded in `notes`. The mount may crash and restart
  // before the kernel sends the matching truncation.
  void noteIn(CrashNotes* notes, const void* handle) {
    notes_ = notes;
    handle_ = handle;
  }
  // `caller`: the id of the thread that made the write.
  // `size`: the file size that was pushed to the kernel, or 0 if the size is unknown. The kernel's
  // cached size is at least `size`.
  // `end`: where the write would have ended.
  void failed(uint32_t caller, uint64_t size, uint64_t end, TimePoint now) {
    std::erase_if(all_, [&](const Failed& f) { return now - f.at > kFollows; });
    CrashNote note(notes_, {.kind = CrashFact::Kind::kFailedWrite,
                            .handle = handle_,
                            .size = size,
                            .end = end,
                            .pid = caller});
    all_.push_back({caller, size, std::max(end, size + 1), now, std::move(note)});
  }
  // Call when the thread was killed during a write. The kernel's cached size is then unknown.
  void killed(uint32_t caller, TimePoint now) { failed(caller, 0, UINT64_MAX, now); }
  // Call when the thread writes again. Any truncation for its earlier write has arrived by then.
  void writes(uint32_t caller) {
    std::erase_if(all_, [&](const Failed& f) { return f.caller == caller; });
  }
  // Whether a truncation to `size` results from a recent failed write of `caller`. Example: after
  // failed() with size 100 and end 150, a truncation to any size from 100 to 149 matches. A match
  // removes the record of the write, so one failed write explains only one truncation.
  [[nodiscard]] bool explain(uint32_t caller, uint64_t size, TimePoint now) {
    auto it = std::ranges::find_if(all_, [&](const Failed& f) {
      return f.caller == caller && size >= f.size && size < f.end && now - f.at <= kFollows;
    });
    if (it == all_.end()) return false;
    all_.erase(it);
    return true;
  }
  // Whether the truncation for a failed write may still arrive.
  [[nodiscard]] bool any(TimePoint now) const {
    return std::ranges::any_of(all_, [&](const Failed& f) { return now - f.at <= kFollows; });
  }

 private:
  // The longest time between a failed write and a matching truncation. The kernel sends the
  // truncation before the system call that made the write returns.
  static constexpr Duration kFollows = std::chrono::seconds(2);
  struct Failed {
    uint32_t caller;
    uint64_t size, end;
    TimePoint at;
    CrashNote note;
  };
  std::vector<Failed> all_;
  CrashNotes* notes_ = nullptr;
  const void* handle_ = nullptr;
};

}  // namespace cairn::client
