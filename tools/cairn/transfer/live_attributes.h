// Checks, marks and locks on a live inode that a rollback or a receiver changes.
#pragma once

#include <string>

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

// The value of nbd::kAttachedBy on a volume that was rolled back.
std::string rolledBackMark();

// Sets that value if the file was ever exported. Call it before the first change of the data: the
// volume's server may be stopped or cut off, and its guest must not go on with older data.
Task<Result<void>> markRolledBack(Site& site, InodeId file);

// Fails with kBusy if another program has an fcntl(2) lock on the file. An attached volume has one.
Task<Result<void>> checkUnlocked(Site& site, InodeId file);
// Like checkUnlocked(), but then keeps such locks away until `file` is released.
Task<Result<void>> lockOthersOut(Site& site, OpenFile file);

// Fails with kBusy if `live` has another mode, owner or extended attribute than `original`.
// A missing extended attribute is accepted, because a write drops capabilities. So is
// rolledBackMark().
Task<Result<void>> checkSameAttributes(Site& site, InodeId original, InodeId live);

}  // namespace cairn::tools::transfer
