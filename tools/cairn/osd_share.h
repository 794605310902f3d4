// `cairn osd out`, `in` and `reweight`: the commands that change an OSD's share of the data.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

void addOsdShareCommands(CLI::App& osd, int& exitCode);

}  // namespace cairn::tools
