// Errors of background flushes, like errseq_t in Linux. fsync reports each error once on every
// handle that was open when it happened, regardless of which handle wrote the data. A write or
// close may report the error first. fsync still reports it, because the result of a write or close
// may not reach the application. One reactor thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/result.h"

namespace cairn::client {

class ErrorSeq {
 public:
  // The last errors reported on a handle.
  struct Seen {
    uint64_t byWrite = 0;
    uint64_t bySync = 0;
  };

  void record(Error error) {
    error_ = std::move(error);
    ++count_;
    unseen_ = unsynced_ = true;
  }
  // The initial state of a new handle. The handle sees an earlier error only if no close or sync
  // has reported that error.
  [[nodiscard]] Seen sample() const {
    const uint64_t from = unseen_ ? count_ - 1 : count_;
    return {from, from};
  }
  // For a write or copy: returns an error newer than `seen`, once. The application may never see
  // that error: the kernel splits a large write(2) into requests, and returns a short count if a
  // later one fails. So atSync() still reports the error.
  std::optional<Error> atWrite(Seen& seen) const {
    if (seen.byWrite == count_) return std::nullopt;
    seen.byWrite = count_;
    return error_;
  }
  // For a close: returns the error every time until a sync on this handle has reported it. Once is
  // not enough, because a child process closes its copies of all descriptors and ignores the
  // results.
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
  // For a rename of this file over another one: returns the error once, unless a sync of this file
  // has reported the error.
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
