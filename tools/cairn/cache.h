// Asks a mount about its disk cache.
#pragma once

#include <string>

#include "client/disk_cache/stats.h"
#include "common/base/result.h"

namespace cairn::tools {

// `fd` is an open file of the mount at `mount`. Waits while the mount opens its disk cache.
// Errors: kNotFound if the mount has no disk cache.
Result<client::DiskCacheStats> cacheStatsOf(int fd, const std::string& mount);

}  // namespace cairn::tools
