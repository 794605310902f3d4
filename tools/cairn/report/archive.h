// Collects the parts of a report, and packs them with gzip(1). Blocks.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::bugreport {

struct Options {
  Target target;
  std::string file;
  // The time limit of each part. The default is longer than the time for which a `cairn` command
  // waits for the MDS. So the command fails before it is killed, and the report gets its error.
  int timeoutSec = 8;
};

// Prints what the archive holds. Fails only if the archive cannot be written.
Result<void> writeArchive(const Options& options);

}  // namespace cairn::tools::bugreport
