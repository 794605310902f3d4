// Lets a store on a device keep its log in its directory.
#pragma once

#include "osd/store/chunk_store.h"

namespace cairn::osd {

// Moves the log from the device to the directory, or back. If the log cannot be copied, it stays,
// and a warning is logged. `secret` is set for an encrypted store.
//
// The log gets no new records until it is copied and both superblocks are changed. So after a
// crash, either superblock names a complete log.
Task<Result<void>> moveLog(Env& env, const StoreOptions& options, StoreFiles& files,
                           const std::optional<Secret>& secret);

// An old copy of the directory has a log that agrees with its metadata, but not with the device. To
// detect such a copy, the device gets a mark with a record that is durable in the metadata. A
// missing or damaged mark is ignored.
Task<void> markProgress(Env& env, StoreFiles& files, Lsn durable);
Task<Result<void>> checkProgress(Env& env, const StoreOptions& options, StoreFiles& files);

}  // namespace cairn::osd
