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

// These two functions are used while the log is in the directory. They detect that the directory
// was replaced by an old copy. The log and the metadata of such a copy agree with each other, but
// are older than the data on the device.
// markProgress() writes a *mark* to the device: the number of a log record whose changes are
// durable in the metadata. checkProgress() returns kCorrupt if the metadata does not include that
// record. A missing or damaged mark is ignored.
Task<void> markProgress(Env& env, StoreFiles& files, Lsn durable);
Task<Result<void>> checkProgress(Env& env, const StoreOptions& options, StoreFiles& files);

}  // namespace cairn::osd
