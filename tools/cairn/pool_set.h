// `cairn pool set` and `cairn pool rm`.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

void addPoolAdminCommands(CLI::App& pool, int& exitCode);

// Parses settings such as "replicas=3". Errors: kInvalid, with a list of the valid settings.
Result<void> parsePoolSettings(const std::vector<std::string>& settings,
                               schema::PoolSet::Builder to);

}  // namespace cairn::tools
