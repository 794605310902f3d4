// The patterns of `cairn cp --exclude`.
#pragma once

#include <string>
#include <vector>

namespace cairn::tools::bulk {

// `path` is relative to the top of the source or of the target.
bool isExcluded(const std::vector<std::string>& patterns, const std::string& path, bool directory);
// True if the directory `path`, or one above it, is excluded.
bool liesInExcluded(const std::vector<std::string>& patterns, const std::string& path);

}  // namespace cairn::tools::bulk
