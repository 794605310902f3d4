// `cairn mds backup`: copies the files in the leader's mds.backup to a local directory
// (mds/backup/README.md). The command may be killed at any moment.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

struct MdsBackupOptions {
  Target target;
  std::string directory;
  bool follow = false;
};

// Returns the exit code.
int runMdsBackup(const MdsBackupOptions& options);

}  // namespace cairn::tools
