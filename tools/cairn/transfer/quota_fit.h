// Tells beforehand whether a rollback fits the quotas around its directory.
#pragma once

#include <span>

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

// A change of a quota's usage. A rollback frees first, and adds afterwards.
struct UsageChange {
  uint64_t freed = 0, added = 0;
};

struct RollbackUsage {
  UsageChange bytes, inodes;
  // The inodes up to the moment when the applier makes its directory for entries that move.
  UsageChange inodesAtMoves;

  // In `pairs`, `before` is the snapshot and `after` is the live directory. A file with several
  // names may be charged to another quota, so its removal counts, and its growth does not.
  static RollbackUsage of(std::span<const EntryPair> pairs);
};

// Checks the quotas of `dir` and of the directories above it. Passes if their usage is unknown:
// during a recount, or if this process's key may not list them. Errors: kQuota.
Task<Result<void>> checkFits(Site& site, Directory dir, RollbackUsage usage);

}  // namespace cairn::tools::transfer
