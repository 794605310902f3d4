// The command line of `cairn find`.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::finder {

void addCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools::finder
