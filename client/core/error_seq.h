// Errors of background flushes. fsync tells each of them once, through every handle that was open
// when it happened (as errseq_t in Linux): an application that fsyncs learns of lost data whoever
// wrote it. Writes and closes tell it before, but what they return may not reach the application,
// so fsync tells it all the same. One reactor thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/result.h"

namespace cairn::client {

class ErrorSeq {
 public:
  // The last errors that were told through a handle.
  struct Seen {
    uint64_t byWrite = 0;
    uint64_t bySync = 0;
  };

  void record(Error error) {
    error_ = std::move(error);
    ++count_;
    unseen_ = unsynced_ = true;
  }
  // Where a new handle starts: after what others have seen, before what nobody was told yet.
  [[nodiscard]] Seen sample() const {
    const uint64_t from = unseen_ ? count_ - 1 : count_;
    return {from, from};
  }
  // The error that happened after `seen`, for a write or copy: once. The kernel cuts a large
  // write(2) into several, and returns how much was written before one failed, not the error.
  std::optional<Error> atWrite(Seen& seen) const {
    if (seen.byWrite == count_) return std::nullopt;
    seen.byWrite = count_;
    return error_;
  }
  // For a close: each time until a sync has told it. A child process closes its copies of all
  // descriptors, and nobody looks at what that returns.
  std::optional<Error> atClose(const Seen& seen) {
    if (seen.bySync == count_) return std::nullopt;
    unseen_ = false;
    return error_;
  }
  // For a sync: once.
  std::optional<Error> atSync(Seen& seen) {
    auto error = atClose(seen);
    seen = {count_, count_};
    if (error) unsynced_ = false;
    return error;
  }
  // What no close or sync has told.
  [[nodiscard]] std::optional<Error> untold() const {
    return unseen_ ? std::optional<Error>(error_) : std::nullopt;
  }
  // For a rename over another file: once, unless a sync of this file has told it.
  std::optional<Error> atReplace() {
    return std::exchange(unsynced_, false) ? std::optional<Error>(error_) : std::nullopt;
  }
  // A sync of the whole mount has told it.
  void told() { unseen_ = false; }

 private:
  Error error_;
  uint64_t count_ = 0;
  bool unseen_ = false, unsynced_ = false;
};

}  // namespace cairn::client
