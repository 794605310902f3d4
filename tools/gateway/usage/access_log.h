// Appends lines to a local file in the background. If the disk is too slow or fails, lines are
// dropped and counted. The file is never synced.
//
// One reactor thread. Call close() before the object is destroyed.
#pragma once

#include <string>

#include "common/base/env.h"
#include "common/reactor/sync.h"

namespace cairn::gateway {

class AccessLog {
 public:
  // Creates the file if it is missing. Blocks. A full disk is not an error. Errors: kInvalid.
  static Result<void> check(const std::string& path);

  // `env` must outlive the log.
  AccessLog(Env& env, std::string path);
  // Never waits. Requires: `line` has one newline, at its end.
  void add(std::string_view line);
  // Writes the remaining lines.
  Task<void> close();

 private:
  Task<void> writeBatches();
  void drop(uint64_t lines, std::string_view reason);

  Env& env_;
  const std::string path_;
  std::string queued_;
  bool writing_ = false;  // writeBatches() runs
  std::optional<TimePoint> warnedAt_;
  uint64_t &written_, &dropped_;  // metrics
  Event hurry_;                   // ends the pause before a batch
  TaskScope writer_;
};

}  // namespace cairn::gateway
