// `cairn find`: walks trees in the listings of the MDS. A walk through the mount would recall the
// lease of each file that is being written. The listings for tiering lack owners and special files.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/find/options.h"

namespace cairn::tools::finder {

// Prints the matches. The references must outlive the task.
Task<Result<void>> findFiles(Env& env, const FindOptions& options);

}  // namespace cairn::tools::finder
