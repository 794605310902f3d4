// lseek(2) with SEEK_DATA or SEEK_HOLE, as a kernel mount answers it.
#pragma once

#include "client/core/filesystem.h"

namespace cairn::client {

// The st_blksize of all inodes but directories.
inline constexpr uint64_t kPreferredIoBytes = kMiB;

// Like Filesystem::seek(), but SEEK_HOLE passes over a hole that is shorter than st_blksize and
// lies between stored zeros and further data. `fallocate --dig-holes` punches such zeros together
// with the next st_blksize bytes, and so would destroy that data.
Task<Result<uint64_t>> seekForKernel(Filesystem& fs, std::shared_ptr<Handle> file, uint64_t offset,
                                     int whence);

}  // namespace cairn::client
