// The command line of `cairn mirror`.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::mirror {

void addCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools::mirror
