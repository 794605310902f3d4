// The lock by which one host owns a volume. One reactor thread.
#pragma once

#include <memory>

#include "client/core/filesystem.h"

namespace cairn::nbd {

// Locks the whole file for this session. With `shared`, takes a read lock on its first byte
// instead. If the previous owner died, its lock lasts until its session expires, which takes a few
// seconds.
// Errors: kBusy if another session holds the lock; the message names its host and process.
Task<Result<void>> own(Env& env, client::Filesystem& fs, const std::vector<Endpoint>& mds,
                       InodeId ino, std::shared_ptr<client::Handle> handle, bool shared);

}  // namespace cairn::nbd
