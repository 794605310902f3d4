// Runs the tests of `cairn bench`. They use only system calls, so they work on any filesystem.
#pragma once

#include <optional>
#include <string>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools::speed {

struct BenchOptions {
  std::string directory;
  uint64_t sizeBytes = 0, files = 0;  // 0: the default, or less if the filesystem is slow
  uint32_t threads = 4;
  std::optional<Duration> randomTime;
  bool json = false;
  bool onCairn = false;  // only changes the notes
};

// Removes the test files, even after a failure. Errors: kInterrupted after one of the signals
// listed in stop_signals.h.
Result<void> runBench(const BenchOptions& options);

}  // namespace cairn::tools::speed
