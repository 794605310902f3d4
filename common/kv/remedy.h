// The remedy for a damaged database or ring log.
#pragma once

namespace cairn {

// The advice at the end of a kCorrupt message. A daemon without replicas replaces this text with
// its own advice.
inline constexpr char kRebuildFromReplicas[] = "rebuild this store from its replicas";

}  // namespace cairn
