// The command lines of `cairn snapshot send`, `receive`, `clone` and `rollback`.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::transfer {

void addCommands(CLI::App& snapshot, int& exitCode);

}  // namespace cairn::tools::transfer
