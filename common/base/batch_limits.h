// Limits that clients and the MDS share for batches of changes (common/schema/BATCHES.md).
#pragma once

#include <cstdint>

namespace cairn {

inline constexpr uint32_t kMaxBatchChanges = 256;
inline constexpr uint32_t kMaxDelegatedAtOnce = 1024;
inline constexpr uint32_t kMaxReservedInodes = 4096;

}  // namespace cairn
