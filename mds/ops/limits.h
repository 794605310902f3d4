// Limits that the MDS enforces. They are not part of a message or disk format.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::mds::ops {

// Maximum nlink. A directory's nlink is the number of its subdirectories + 2.
inline constexpr uint32_t kMaxLinks = 0xfffffffe;
// A directory cannot be moved deeper than this below the root. To rule out a loop, every move of a
// directory reads every ancestor of the destination; the limit bounds that work.
inline constexpr uint32_t kMaxDepth = 1 << 16;
inline constexpr size_t kMaxXattrListBytes = 64 * 1024;  // listxattr(2) gives no more
// Maximum total length of an OSD's address, host and rack. For a session's address, host and mount
// point, the maximum total is 3 * kMaxTextBytes.
inline constexpr size_t kMaxTextBytes = 4096;
inline constexpr size_t kMaxPoolNameBytes = 64;
inline constexpr uint16_t kMaxReplicas = 8;
inline constexpr uint16_t kMaxEcData = 16, kMaxEcParity = 4;
inline constexpr uint32_t kEcStripeUnit = 64 * 1024;  // default
inline constexpr uint32_t kMinStripeUnit = 4 * 1024, kMaxStripeUnit = 1024 * 1024;
inline constexpr uint32_t kMaxPools = 1024;
// Each snapshot is shown under its own range of inode numbers, called a view. Views are numbered
// from 1, and the number kListView (mds/state/versions.h) is reserved. So this limit must stay
// below kListView.
inline constexpr size_t kMaxSnapshots = 16384;

}  // namespace cairn::mds::ops
