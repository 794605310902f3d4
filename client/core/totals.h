// The extended attribute that shows the totals of a directory, as a JSON object. The MDS computes
// the value for each Filesystem::getxattr(), and the name is never listed. See cairn-totals(7).
#pragma once

#include <cstddef>

namespace cairn::client {

inline constexpr char kTotalsXattr[] = "cairn.totals";
inline constexpr size_t kMaxTotalsBytes = 256;

}  // namespace cairn::client
