// `cairn find`: walks trees by asking the MDS for directory listings. A walk through the mount
// would recall the lease of each file that is being written. The MDS's listings for tiering are not
// used, because they lack owners and special files.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/find/options.h"

namespace cairn::tools::finder {

// Prints the matches. The references must outlive the task.
Task<Result<void>> findFiles(Env& env, const FindOptions& options);

}  // namespace cairn::tools::finder
