// Limits that the MDS enforces. They are not part of a message or disk format.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::mds::ops {

// Maximum nlink. A directory's nlink is the number of its subdirectories + 2.
inline constexpr uint32_t kMaxLinks = 0xfffffffe;
// A directory cannot be moved deeper than this below the root. Every move of a directory reads all
// ancestors of the destination, to check that the directory is not moved into itself. The limit
// bounds that work.
inline constexpr uint32_t kMaxDepth = 1 << 16;
inline constexpr size_t kMaxXattrListBytes = 64 * 1024;  // the most that listxattr(2) returns
// Maximum total length of an OSD's address, host and rack. For a session's address, host and mount
// point, the maximum total is 3 * kMaxTextBytes.
inline constexpr size_t kMaxTextBytes = 4096;
inline constexpr size_t kMaxPoolNameBytes = 64;
inline constexpr uint16_t kMaxReplicas = 8;
inline constexpr uint16_t kMaxEcData = 16, kMaxEcParity = 4;
inline constexpr uint32_t kEcStripeUnit = 64 * 1024;  // default
inline constexpr uint32_t kMinStripeUnit = 4 * 1024, kMaxStripeUnit = 1024 * 1024;
inline constexpr uint32_t kMaxPools = 1024;
// Each snapshot is shown under its own range of inode numbers, called a view. Snapshots can use
// only the views from 1 to kListView - 1 (common/base/snapshot_inodes.h). So kMaxSnapshots must
// stay below kListView.
inline constexpr size_t kMaxSnapshots = 16384;

}  // namespace cairn::mds::ops
