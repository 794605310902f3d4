// The errors of one file's background flushes, like errseq_t in Linux. A sync (fsync) reports an
// error once on every handle that was open when the error happened, regardless of which handle
// wrote the data. A sync reports the error even if a write or close has already returned it: the
// application may never have seen that result (see atWrite() and atClose()). One reactor thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/result.h"

namespace cairn::client {

class ErrorSeq {
 public:
  // Kept for each handle. Errors are numbered from 1. `byWrite` is the number of the last error
  // that a write or sync has reported on the handle. `bySync` is the same for syncs alone.
  struct Seen {
    uint64_t byWrite = 0;
    uint64_t bySync = 0;
  };

  void record(Error error) {
    error_ = std::move(error);
    ++count_;
    unseen_ = unsynced_ = true;
  }
  // Returns the Seen for a new handle. The handle will report an error from before its open only if
  // no close or sync has reported that error yet.
  [[nodiscard]] Seen sample() const {
    const uint64_t from = unseen_ ? count_ - 1 : count_;
    return {from, from};
  }
  // For a write or copy: returns the latest error, unless a write, copy or sync on this handle has
  // already reported it. The result may not reach the application: the kernel splits a large
  // write(2) into requests, and returns only a short count if a request after the first fails.
  std::optional<Error> atWrite(Seen& seen) const {
    if (seen.byWrite == count_) return std::nullopt;
    seen.byWrite = count_;
    return error_;
  }
  // For a close: returns the error at every close, until a sync on this handle has reported it.
  // Reporting it once is not enough: the first close may come from a child process, which closes
  // its inherited descriptors and ignores the results.
  std::optional<Error> atClose(const Seen& seen) {
    if (seen.bySync == count_) return std::nullopt;
    unseen_ = false;
    return error_;
  }
  // For a sync: returns the error once.
  std::optional<Error> atSync(Seen& seen) {
    auto error = atClose(seen);
    seen = {count_, count_};
    if (error) unsynced_ = false;
    return error;
  }
  // The error, if no close or sync has reported it.
  [[nodiscard]] std::optional<Error> untold() const {
    return unseen_ ? std::optional<Error>(error_) : std::nullopt;
  }
  // For a rename of this file over another one: returns the error once. Returns nothing if a sync
  // of this file has already reported the error.
  std::optional<Error> atReplace() {
    return std::exchange(unsynced_, false) ? std::optional<Error>(error_) : std::nullopt;
  }
  // Call when a sync of the whole mount has reported the error.
  void told() { unseen_ = false; }

 private:
  Error error_;
  uint64_t count_ = 0;
  bool unseen_ = false, unsynced_ = false;
};

}  // namespace cairn::client
