// Figures of one Filesystem, for the metrics of a mount. The counters are zero when the Filesystem
// is created.
#pragma once

#include <cstdint>

namespace cairn::client {

struct ClientStats {
  uint64_t readBytes = 0, writtenBytes = 0;
  uint64_t hitBytes = 0, missBytes = 0;  // of the memory cache
  uint64_t lostSessions = 0;
  uint64_t lostWrites = 0;  // how often acknowledged changes could not be stored
  // Current values, which Filesystem::stats() fills in.
  uint64_t bufferedBytes = 0, cachedBytes = 0;
};

}  // namespace cairn::client
