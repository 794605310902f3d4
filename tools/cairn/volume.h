// Code shared by the subcommands of `cairn volume`. A volume is a sparse file below /.volumes, a
// directory that only root may enter.
#pragma once

#include <string>

#include "client/core/filesystem.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"

namespace cairn::tools::volume {

inline constexpr std::string_view kDirectory = ".volumes";

// kInvalid unless `name` can serve as all three: a file name, an NBD export name and a service
// name.
Result<void> checkName(const std::string& name);

void addExportCommands(CLI::App& volume, int& exitCode);

// An *embedded* cluster runs all its daemons on this machine, and keeps its files in one directory,
// DIR. Each of its NBD exports has a file DIR/nbd/NAME.conf. `cairn up` starts the exports and
// `cairn down` stops them. startExports() returns one message for each export that failed to start.
std::vector<std::string> startExports(const Embedded& cluster);
Result<void> stopExports(const Embedded& cluster);

}  // namespace cairn::tools::volume
