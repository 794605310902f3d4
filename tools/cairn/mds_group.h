// `cairn mds ls` and `cairn mds rm`. They ask the members directly, so they also work while the
// group does not serve.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"

namespace cairn::tools {

void addGroupCommands(CLI::App& mds, int& exitCode);

// The port of the member that leads an embedded group; 0 if none does.
uint16_t leaderPort(const Embedded& cluster);

}  // namespace cairn::tools
