// Changes an existing directory in place. Before the first change, a snapshot holds the state of
// the directory, so an interruption loses nothing.
#pragma once

#include "tools/cairn/transfer/ledger.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

// Keeps the present state as a snapshot, prints the name of that, and returns to `snapshot`.
Task<Result<void>> rollBackTree(Ledger& ledger, Snapshot snapshot);

// Applies the started `input` to a directory that equals `base`, and takes the stream's snapshot.
Task<Result<void>> updateTree(Ledger& ledger, Snapshot base, StreamInput& input);

}  // namespace cairn::tools::transfer
