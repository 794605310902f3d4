// Running another program and waiting for it.
#pragma once

#include <string>
#include <vector>

namespace cairn::tools {
// Returns the exit code, or 127 if the program could not be started or was killed by a signal.
int runAndWait(const std::vector<std::string>& argv);
}  // namespace cairn::tools
