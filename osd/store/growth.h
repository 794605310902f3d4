// Enlarges a store while it is opened. The data area is the last part of the file or device, and
// the list of free blocks is not stored. So only the superblocks change.
#pragma once

#include "osd/store/chunk_store.h"

namespace cairn::osd {

// If StoreOptions::grow asks for a larger store, durably extends the store's file, and updates
// `files.superblock`, which the caller must then write. If the file cannot be extended, logs a
// warning and keeps the old size. Requires: `files.file` is not yet wrapped for a bucket, a cache
// or encryption, and `files.kv` is open.
Task<Result<void>> prepareGrowth(Env& env, const StoreOptions& options, StoreFiles& files);

}  // namespace cairn::osd
