// The main loop of `cairn watch` (README.md).
#pragma once

#include "tools/cairn/watch/options.h"

namespace cairn::tools::watch {

// Runs until a signal, a gap or an error. Returns the exit code.
int run(Options options);

}  // namespace cairn::tools::watch
