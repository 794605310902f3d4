// A *part* is one file of a report. A process of its own makes each part, because a read of a hung
// disk or mount cannot be given a deadline in any other way.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools::bugreport {

struct Part {
  std::string name;    // its path in the archive
  std::string source;  // where it comes from, for the reader
  // Runs in the child process, and writes the part to standard output.
  std::function<Result<void>()> print;
};

struct Outcome {
  std::string text;     // the part's output, even if the part has failed
  std::string problem;  // empty on success
};

// Runs all parts at once, and kills those that still run after `limit`. Returns their outcomes in
// the same order. Requires: this process has only one thread.
std::vector<Outcome> runParts(const std::vector<Part>& parts, Duration limit);

}  // namespace cairn::tools::bugreport
