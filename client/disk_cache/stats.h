// The size and the counters of a mount's disk cache. The struct is also the argument of an ioctl
// (client/fuse/control.h), so its layout must not change.
#pragma once

#include <cstdint>

namespace cairn::client {

struct DiskCacheStats {
  uint64_t sizeBytes = 0;  // 0 if the mount has no disk cache
  uint64_t usedBytes = 0;
  // The following counters start at zero with each mount.
  uint64_t hitBytes = 0, missBytes = 0;
  uint64_t evictedBytes = 0;
  uint64_t skippedBytes = 0;  // not added, because the disk was busy
  uint64_t errors = 0;        // failed reads and writes, and checksum mismatches
};
static_assert(sizeof(DiskCacheStats) == 56);

}  // namespace cairn::client
