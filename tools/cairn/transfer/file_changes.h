// Finds the blocks that differ between two states of a file. A chunk that has the same id in both
// states is not read.
#pragma once

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

// Says where the steps will be applied. With kSameCluster, a step can refer to stored blocks
// instead of carrying their data.
enum class Reach { kAnyCluster, kSameCluster };

// The pool with most of the file's chunks. After a move, it differs from the layout, `file.pool`.
Task<Result<PoolId>> findMainPool(MdsConnection& mds, client::Attr file);

// Passes the differences to `sink`, as kPunch, kWrite and kShare steps. `node` is the number by
// which the steps refer to the file.
// Writes come in ascending order, each after all punches below it.
// The blocks below `skipBytes` are neither read nor changed.
// `make`, the kMake step of a new file, is passed first. It gets the pool that stores the data.
// Requires: both states of `file` are in snapshots.
Task<Result<void>> emitFileChanges(Site& site, const EntryPair& file, uint64_t node, Reach reach,
                                   const StepSink& sink, uint64_t skipBytes = 0,
                                   std::optional<Step> make = {});

}  // namespace cairn::tools::transfer
