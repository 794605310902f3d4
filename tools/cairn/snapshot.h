// Code shared by the subcommands of `cairn snapshot`.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

struct SnapshotOptions {
  Target target;
  std::string path;
  bool pathIsOptional = false;
  std::string dir, file;  // the parts of `path`; `file` is empty for a directory
  // Set if `path` does not exist. A file that used to have this path may still have snapshots.
  std::optional<Error> missing;
  std::vector<std::string> names;
  std::optional<std::string> every, keep;  // empty: not given
  uint32_t everySec = 0;
  std::optional<uint32_t> lockSec;  // empty: not given
  bool json = false, size = false;
};

// `dir` is the inode of SnapshotOptions::dir, or 0 if no path was given.
using SnapshotAction = Task<Result<void>> (*)(Env&, MdsConnection&, const SnapshotOptions&,
                                              InodeId dir);

// Finds the path and its cluster, and runs `action`. Returns the exit code.
int runSnapshot(SnapshotOptions& o, SnapshotAction action);
Error explainedForSnapshots(Error error);
// Adds an option that sets `o.lockSec`. If `allowsNone` is set, the value "none" gives 0.
void addLockOption(CLI::App& command, const char* name, SnapshotOptions& o, bool allowsNone,
                   const char* help);
void addScheduleCommands(CLI::App& snapshot, int& exitCode);
void addVersionsCommand(CLI::App& snapshot, int& exitCode);

}  // namespace cairn::tools
