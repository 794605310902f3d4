// Running another program.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools {
// Returns the exit code, or 127 if the program could not be started or was killed by a signal.
// `input` and `output`, unless negative, become its standard input and output.
int runAndWait(const std::vector<std::string>& argv, int input = -1, int output = -1);

// Returns the program's standard output, and discards its standard error. If the output does not
// end within `patience`, kills the program and returns nothing. Leaves a zombie, because a program
// that hangs in a mount may not even end with SIGKILL.
std::string outputWithin(Duration patience, const std::vector<std::string>& argv);

// Replaces this process with the program. Returns only if that fails.
Result<void> become(const std::vector<std::string>& argv);
}  // namespace cairn::tools
