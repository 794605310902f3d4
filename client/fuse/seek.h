// lseek(2) with SEEK_DATA or SEEK_HOLE, as a kernel mount answers it.
#pragma once

#include "client/core/filesystem.h"

namespace cairn::client {

// The st_blksize of all inodes but directories.
inline constexpr uint64_t kPreferredIoBytes = kMiB;

// Like Filesystem::seek(), but keeps `fallocate --dig-holes` from destroying data. That program
// reads from `offset` to the next hole, in buffers of st_blksize. If the last one has only zeros,
// it punches them, and st_blksize more. So SEEK_HOLE passes over a shorter hole that follows such a
// buffer.
Task<Result<uint64_t>> seekForKernel(Filesystem& fs, std::shared_ptr<Handle> file, uint64_t offset,
                                     int whence);

}  // namespace cairn::client
