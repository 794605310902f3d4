// The lock by which one host owns a volume. One reactor thread.
#pragma once

#include <memory>

#include "client/core/filesystem.h"

namespace cairn::nbd {

inline constexpr uint64_t kLockOwner = 1;  // LockRequest::owner of the lock

// A *mapping* is a loop device on the volume's file in a mount (`cairn volume map`). It holds the
// lock through that mount's session. The lock of /dev/loopN ends far past the end of any file, at
// byte kMappingEnd + TAG * 2^20 + N. TAG is the first 32 bits of the kernel's boot id. So the lock
// tells other machines the device's name, and a machine recognizes its own locks by TAG. No
// other record is kept in the cluster, so none can outlive the mapping.
inline constexpr uint64_t kMappingEnd = uint64_t{1} << 62;
// The last byte of the lock for a loop device of this machine.
uint64_t mappingEnd(unsigned loopNumber);
// "/dev/loopN" if a lock with this first and last byte is that of a mapping; otherwise empty.
std::string mappedDevice(uint64_t start, uint64_t end);
// True if a mapping belongs to this machine. `end` is the last byte of the mapping's lock.
bool isMappedHere(uint64_t end);
// If only mappings hold the lock, the error message of own() begins with this text.
inline constexpr std::string_view kMapped = "mapped ";

// This extended attribute of a volume decides where a guest (a VM that uses the volume) may resume.
// Normally it is "MACHINE-ID HOST", and names the last machine that exported the volume for
// writing. If no guest may resume, it is kNoMachine followed by the reason.
inline constexpr const char* kAttachedBy = "trusted.cairn.attached";
inline constexpr std::string_view kNoMachine = " ";

// Locks the volume's file for the session of `fs`.
//   - `shared` is false: takes a write lock on the whole file.
//   - `shared` is true: takes a read lock on the first byte. Several callers can hold that lock.
// If the previous owner has died, its lock remains for a few seconds, until its session expires.
// Errors: kBusy if another session holds the lock; the message names the holder's host, and its
// process or device.
Task<Result<void>> own(Env& env, client::Filesystem& fs, const std::vector<Endpoint>& mds,
                       InodeId ino, std::shared_ptr<client::Handle> handle, bool shared);

// Puts the name of a volume or its file in front of the error's message.
std::unexpected<Error> failFor(const std::string& name, const Error& error);

}  // namespace cairn::nbd
