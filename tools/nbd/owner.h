// The lock by which one host owns a volume. One reactor thread.
#pragma once

#include <memory>

#include "client/core/filesystem.h"

namespace cairn::nbd {

inline constexpr uint64_t kLockOwner = 1;  // LockRequest::owner of the lock

// Locks the volume's file for the session of `fs`.
//   - `shared` is false: takes a write lock on the whole file.
//   - `shared` is true: takes a read lock on the first byte. Several callers can hold that lock.
// If the previous owner has died, its lock remains for a few seconds, until its session expires.
// Errors: kBusy if another session holds the lock; the message names the holder's host and process.
Task<Result<void>> own(Env& env, client::Filesystem& fs, const std::vector<Endpoint>& mds,
                       InodeId ino, std::shared_ptr<client::Handle> handle, bool shared);

// Puts the name of a volume or its file in front of the error's message.
std::unexpected<Error> failFor(const std::string& name, const Error& error);

}  // namespace cairn::nbd
