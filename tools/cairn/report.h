// `cairn report`: an archive for a bug report. The work is done in report/.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::bugreport {

void addCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools::bugreport
