// Operations of the kernel's FUSE protocol that libfuse 3.14 does not know: STATX and TMPFILE.
#pragma once

#include <span>

#include "client/fuse/edge.h"

namespace cairn::client {

inline constexpr uint32_t kStatx = 52;  // FUSE_STATX, Linux 6.6

// If the request is a STATX or a TMPFILE, serves it and returns true. `request` holds the bytes
// read from /dev/fuse, and need not outlive the call.
bool takeNewer(FuseEdge& edge, std::span<const uint8_t> request);

}  // namespace cairn::client
