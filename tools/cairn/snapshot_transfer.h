// The command lines of `cairn snapshot send`, `receive`, `clone` and `rollback`.
#pragma once

#include "tools/cairn/transfer/commands.h"

namespace cairn::tools::transfer {

void addCommands(CLI::App& snapshot, int& exitCode);

using Work = std::function<Task<Result<void>>(Site&, const Request&)>;
// Parses `source` as DIR@NAME, and runs `work` on the cluster of DIR. Prints any error, and returns
// the exit code.
int runOnSnapshot(const Target& target, const std::string& source, const Work& work);

}  // namespace cairn::tools::transfer
