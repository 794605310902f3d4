// Limits that the MDS enforces. They are not part of a message or disk format.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::mds::ops {

// Maximum nlink. A directory's nlink is the number of its subdirectories + 2.
inline constexpr uint32_t kMaxLinks = 0xfffffffe;
// Maximum depth to which a directory can be moved. The move reads all its new ancestors.
inline constexpr uint32_t kMaxDepth = 1 << 16;
inline constexpr size_t kMaxXattrListBytes = 64 * 1024;  // listxattr(2) gives no more
// Maximum total length of an OSD's address, host and rack. A session's address, host and mount
// point may total three times this.
inline constexpr size_t kMaxTextBytes = 4096;
inline constexpr size_t kMaxPoolNameBytes = 64;
inline constexpr uint16_t kMaxReplicas = 8;
inline constexpr uint16_t kMaxEcData = 16, kMaxEcParity = 4;
inline constexpr uint32_t kEcStripeUnit = 64 * 1024;  // default
inline constexpr uint32_t kMinStripeUnit = 4 * 1024, kMaxStripeUnit = 1024 * 1024;
inline constexpr uint32_t kMaxPools = 1024;
// Each snapshot needs its own range of inode numbers (a view). The number of that view must be
// below kListView (mds/state/versions.h).
inline constexpr size_t kMaxSnapshots = 16384;

}  // namespace cairn::mds::ops
