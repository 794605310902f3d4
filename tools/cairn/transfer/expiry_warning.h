// A rollback makes a removed directory anew, without the settings that had exempted it from expiry.
#pragma once

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

// Prints a warning if a directory that `pairs` add to `top` lies under a rule that removes files.
Task<Result<void>> warnOfExpiry(Site& site, Directory top, const std::vector<EntryPair>& pairs);

}  // namespace cairn::tools::transfer
