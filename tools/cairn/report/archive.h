// Collects the parts of a report, and packs them with gzip(1). Blocks.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools::bugreport {

struct Options {
  Target target;
  std::string file;
  int timeoutSec = 8;  // above a command's MDS timeout, so the report gets the command's error
};

// Prints what the archive holds. Fails only if the archive cannot be written.
Result<void> writeArchive(const Options& options);

}  // namespace cairn::tools::bugreport
