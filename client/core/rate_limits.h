// The limits on a client's traffic, and their counters (cairn-limits(7)). The structs
// are also arguments of ioctls (client/fuse/control.h), so their layout must not change.
#pragma once

#include <cstdint>

#include "common/base/result.h"

namespace cairn::client {

// 0 means no limit.
struct RateLimits {
  uint64_t readBytesPerSec = 0, writeBytesPerSec = 0, requestsPerSec = 0;
  bool operator==(const RateLimits&) const = default;
};
static_assert(sizeof(RateLimits) == 24);

// Errors: kInvalid if a limit is out of bounds; the message names the limit.
Result<void> checkLimits(const RateLimits& limits);

struct LimitStats {
  uint64_t perSec = 0;   // the limit
  uint64_t waiting = 0;  // requests that wait now
  // The following counters start at zero with each mount, and cover the waits that have ended.
  uint64_t delayed = 0;  // requests
  uint64_t waitedUs = 0, longestUs = 0;
  uint64_t exempted = 0;  // requests that were let past the limit
};

struct ThrottleStats {
  LimitStats read, write, requests;
};
static_assert(sizeof(ThrottleStats) == 144);

// The limits that the cluster stores for a mount (cairn-config(7)).
struct ClusterLimits {
  RateLimits data = {};
  uint64_t metadataPerSec = 0;
  bool operator==(const ClusterLimits&) const = default;

  // Takes one stored setting. Ignores a name or a value that this release does not know.
  void take(std::string_view name, const std::string& value);
};

// Further statistics. They are not in ThrottleStats, because the layout of that struct is fixed.
struct MoreThrottleStats {
  LimitStats metadata;
  ClusterLimits ofCluster;
};
static_assert(sizeof(MoreThrottleStats) == 80);

}  // namespace cairn::client
