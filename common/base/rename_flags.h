// A flag that Cairn adds to those of renameat2(2). The kernel never passes it.
#pragma once

#include <cstdint>

namespace cairn {

// Allows a move out of a realm, into a directory that lies in no realm. The inode still belongs to
// its realm, so the caller must later move the inode back or remove the inode.
inline constexpr uint32_t kRenameParks = 1u << 30;

}  // namespace cairn
