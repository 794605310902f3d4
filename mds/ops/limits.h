// Limits of the namespace that no message or format names.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::mds::ops {

inline constexpr uint32_t kMaxLinks =
    0xfffffffe;  // of a file, and subdirectories + 2 of a directory
// Maximum depth to which a directory can be moved. The move reads all its new ancestors.
inline constexpr uint32_t kMaxDepth = 1 << 16;
inline constexpr size_t kMaxXattrListBytes = 64 * 1024;  // listxattr(2) gives no more
inline constexpr size_t kMaxTextBytes = 4096;  // addresses, host names, mount points: all of them
inline constexpr size_t kMaxPoolNameBytes = 64;
inline constexpr uint16_t kMaxReplicas = 8;
inline constexpr uint16_t kMaxEcData = 16, kMaxEcParity = 4;
inline constexpr uint32_t kEcStripeUnit = 64 * 1024;  // default
inline constexpr uint32_t kMinStripeUnit = 4 * 1024, kMaxStripeUnit = 1024 * 1024;
inline constexpr uint32_t kMaxPools = 1024;
inline constexpr size_t kMaxSnapshots = 16384;  // below the number of views

}  // namespace cairn::mds::ops
