// The spool of a directory is the file that stores an incremental stream until it is applied. It
// outlives an interrupted receive, so that the stream can be resumed.
// withSpooled() and discardSpool() require the ledger's lock.
#pragma once

#include "tools/cairn/transfer/ledger.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

struct Spool {
  OpenFile file;
  std::map<uint64_t, Stat> results = {};  // of the stream's kFinish steps, by node
};
using UseSpool = std::function<Task<Result<void>>(const Spool&)>;

// Stores the rest of `input`, and passes the whole, verified stream to `use`. Then empties the
// spool. After an error, the spool is kept if it has a usable checkpoint, so that the stream can be
// resumed. But if the error is a lack of space, the spool is always emptied.
// Requires: input.start() was called.
Task<Result<void>> withSpooled(Ledger& ledger, StreamInput& input, UseSpool use);
// Returns an empty string if the spool has no checkpoint.
Task<Result<std::string>> spoolToken(Ledger& ledger);
Task<Result<void>> discardSpool(Ledger& ledger);
// Empties the spools of all directories that were removed.
Task<Result<void>> discardOrphanedSpools(Site& site);

}  // namespace cairn::tools::transfer
