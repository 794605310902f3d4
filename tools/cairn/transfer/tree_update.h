// Changes an existing directory in place. A snapshot always holds the previous state of the
// directory, so an interruption loses nothing.
#pragma once

#include "tools/cairn/transfer/ledger.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

// Makes the directory equal to `snapshot`. First saves the present state as a new snapshot, and
// prints the new snapshot's name.
Task<Result<void>> rollBackTree(Ledger& ledger, Snapshot snapshot);

// Applies a stream to the directory, and takes the snapshot that the stream names.
// Requires: input.start() was called. Errors: kBusy if the directory has changed since `base`.
Task<Result<void>> updateTree(Ledger& ledger, Snapshot base, StreamInput& input);

}  // namespace cairn::tools::transfer
