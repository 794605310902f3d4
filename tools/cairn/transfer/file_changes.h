// Finds the blocks in which two states of a file differ. Chunks with the same id are not read.
#pragma once

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

// Steps that stay in their cluster can refer to its blocks and pools.
enum class Reach { kAnyCluster, kSameCluster };

// Emits kPunch, kWrite and kShare for `node`. Requires: the states of `file` lie in snapshots.
Task<Result<void>> emitFileChanges(Site& site, const EntryPair& file, uint64_t node, Reach reach,
                                   const StepSink& sink);

}  // namespace cairn::tools::transfer
