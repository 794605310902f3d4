// The errors of one file's background flushes, like errseq_t in Linux. A sync (fsync) reports an
// error once on every handle that was open when the error happened, regardless of which handle
// wrote the data. A sync reports the error even if a write or close has already returned it. The
// reason is that the application may never have seen the result of that write or close (see
// atWrite() and atClose()). One reactor thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "common/base/result.h"
#include "common/schema/handover.capnp.h"

namespace cairn::client {

class ErrorSeq {
 public:
  // Kept for each handle. Errors are numbered from 1. `byWrite` is the number of the last error
  // that a write or sync has reported on the handle. `bySync` is the number of the last error that
  // a sync has reported on the handle.
  struct Seen {
    uint64_t byWrite = 0;
    uint64_t bySync = 0;
    // The last error after which the program wrote again or emptied the file. A reload forgets it.
    uint64_t accepted = 0;
  };

  void record(Error error) {
    error_ = std::move(error);
    ++count_;
    unseen_ = unsynced_ = true;
  }
  // Returns the Seen for a new handle. If the latest error has not been reported by any close or
  // sync, the new handle will report it, although the error happened before the open.
  [[nodiscard]] Seen sample() const {
    const uint64_t from = unseen_ ? count_ - 1 : count_;
    return {from, from};
  }
  // For a write or copy: returns the latest error, unless a write, copy or sync on this handle has
  // already reported it. The error might not reach the application. The kernel splits a large
  // write(2) into several requests. If a request other than the first fails, write(2) returns a
  // short count and no error.
  std::optional<Error> atWrite(Seen& seen) const {
    if (seen.byWrite == count_) return std::nullopt;
    seen.byWrite = count_;
    return error_;
  }
  // For a close: returns the latest error at every close, until a sync on this handle has reported
  // that error. Reporting it once is not enough: the first close may come from a child process,
  // which closes its inherited descriptors and ignores the results.
  std::optional<Error> atClose(const Seen& seen) {
    if (seen.bySync == count_) return std::nullopt;
    unseen_ = false;
    return error_;
  }
  // For an ftruncate that extends the file. The lost data would become zeros in a file of the
  // expected size. So this fails until a sync has reported the error, or the program accepts it.
  [[nodiscard]] Result<void> allowsExtending(const Seen& seen) const {
    if (seen.bySync == count_ || seen.accepted == count_) return {};
    return fail(error_);
  }
  // Call for each write that succeeds. It accepts only the errors that writes have reported.
  static void wroteAgain(Seen& seen) { seen.accepted = std::max(seen.accepted, seen.byWrite); }
  // Call when the handle has truncated the file to 0.
  void emptiedBy(Seen& seen) const { seen.accepted = count_; }
  // For a sync: returns the latest error, once for each handle.
  std::optional<Error> atSync(Seen& seen) {
    auto error = atClose(seen);
    seen = {count_, count_};
    if (error) unsynced_ = false;
    return error;
  }
  // The latest error, if no close or sync has reported it.
  [[nodiscard]] std::optional<Error> untold() const {
    return unseen_ ? std::optional<Error>(error_) : std::nullopt;
  }
  // For a rename over another file, or a link that gives this file its first name: returns the
  // latest error, once. Returns nothing if a sync of this file has already reported the error.
  std::optional<Error> atPublish() {
    return std::exchange(unsynced_, false) ? std::optional<Error>(error_) : std::nullopt;
  }
  // The error that atPublish() would return.
  [[nodiscard]] std::optional<Error> unsynced() const {
    return unsynced_ ? std::optional<Error>(error_) : std::nullopt;
  }
  // Call when the file is truncated to 0. Earlier errors then do not stop a rename.
  void emptied() { unsynced_ = false; }
  // Call when a sync of the whole mount has reported the error.
  void told() { unseen_ = false; }
  [[nodiscard]] bool any() const { return count_ != 0; }
  // True if neither a new handle nor a rename would get an error.
  [[nodiscard]] bool reported() const { return !unseen_ && !unsynced_; }
  // For a reload; see succession.h.
  void save(schema::Handover::File::Builder out) const;
  void restore(schema::Handover::File::Reader in);

 private:
  Error error_;
  uint64_t count_ = 0;
  bool unseen_ = false, unsynced_ = false;
};

}  // namespace cairn::client
