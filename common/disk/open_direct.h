// Opens and creates files for direct I/O. The functions are blocking, so UringDisk runs them
// outside the reactor's thread.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"
#include "common/disk/disk.h"

namespace cairn {

struct DirectFile {
  int fd = -1;  // O_DIRECT, close-on-exec; the struct's owner closes it
  uint64_t sizeBytes = 0;
};

// As Disk::open. If the call creates the file, it writes `options.zeroBytes` zero bytes at the
// file's start. These zeros, the file's name and the file's size are durable on return. If the call
// fails after creating the file, it removes the file again.
Result<DirectFile> openDirect(const std::string& path, const OpenOptions& options);

// Allocates disk space for the holes in the first `bytes` of a regular file, for example after a
// sparse copy. Creates or extends the file if necessary, and changes no data. At least `spareBytes`
// must stay free on the file system. Otherwise the call changes nothing and fails with kNoSpace.
Result<void> reserveAgain(const std::string& path, uint64_t bytes, uint64_t spareBytes);

// As Disk::makeDirectory and Disk::remove; durable when they return.
Result<bool> makeDirectories(const std::string& path);
Result<void> removePath(const std::string& path);
// As Disk::freeBytes.
Result<uint64_t> freeSpace(const std::string& path);

// "ext4", "tmpfs", ...: the name of a statfs(2) f_type, or its number in hex.
std::string fileSystemName(uint64_t type);

}  // namespace cairn
