// The command line of `cairn watch`.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::watch {

void addCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools::watch
