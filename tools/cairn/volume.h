// Code shared by the subcommands of `cairn volume`. A volume is a sparse file below /.volumes, a
// directory that only root may enter.
#pragma once

#include <string>

#include "client/core/filesystem.h"
#include "common/base/reserved_names.h"
#include "common/config/config.h"
#include "common/wire/credential.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"

namespace cairn::tools::volume {

inline constexpr std::string_view kDirectory = kVolumesName;

// Checks that `name` is valid as a file name, as an NBD export name and as a service name.
// Errors: kInvalid.
Result<void> checkName(const std::string& name);
// The id of the key in `file` if that key is confined; otherwise 0.
KeyId confinedKeyIn(const std::string& file);

void addTransferCommands(CLI::App& volume, int& exitCode);
void addExportCommands(CLI::App& volume, int& exitCode);
// The directory with the settings and logs of exports whose cluster is not embedded.
std::string machineBase();
// Prints the URI of the export that has these settings, and how clients attach it.
Result<void> printUse(const std::string& name, const Config& config);

// An *embedded* cluster runs all its daemons on this machine, and keeps its files in one directory,
// DIR. Each NBD export of such a cluster has a file DIR/nbd/NAME.conf. `cairn up` calls
// startExports(), which returns one message for each export that failed to start. `cairn down`
// calls stopExports().
std::vector<std::string> startExports(const Embedded& cluster);
Result<void> stopExports(const Embedded& cluster);
// The process names of those exports that have no `--metrics-listen` of their own.
std::vector<std::string> exportsWithoutMetrics(const Embedded& cluster);

}  // namespace cairn::tools::volume
