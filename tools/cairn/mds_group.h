// `cairn mds ls` and `cairn mds rm`. These commands ask the members of the MDS group directly, so
// they also work while the group is not serving.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"

namespace cairn::tools {

void addGroupCommands(CLI::App& mds, int& exitCode);

// The port of the leader of an embedded cluster's MDS group; 0 if the group has no leader.
uint16_t leaderPort(const Embedded& cluster);

}  // namespace cairn::tools
