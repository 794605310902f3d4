// The remedy for a damaged database or ring log.
#pragma once

namespace cairn {

// Ends the message of a kCorrupt error. A daemon without replicas puts its own remedy in its place.
inline constexpr char kRebuildFromReplicas[] = "rebuild this store from its replicas";

}  // namespace cairn
