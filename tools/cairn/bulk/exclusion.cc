#include "tools/cairn/bulk/exclusion.h"

#include <fnmatch.h>

#include <algorithm>

namespace cairn::tools::bulk {

bool isExcluded(const std::vector<std::string>& patterns, const std::string& path, bool directory) {
  const char* name = path.c_str() + (path.rfind('/') + 1);
  return std::ranges::any_of(patterns, [&](std::string pattern) {
    if (pattern.ends_with('/')) {
      if (!directory) return false;
      pattern.pop_back();
    }
    if (!pattern.contains('/')) return ::fnmatch(pattern.c_str(), name, 0) == 0;
    const size_t start = pattern.starts_with("./") ? 2 : pattern.starts_with('/') ? 1 : 0;
    return ::fnmatch(pattern.c_str() + start, path.c_str(), FNM_PATHNAME) == 0;
  });
}

bool liesInExcluded(const std::vector<std::string>& patterns, const std::string& path) {
  for (size_t end = path.find('/'); end != path.npos; end = path.find('/', end + 1))
    if (isExcluded(patterns, path.substr(0, end), true)) return true;
  return isExcluded(patterns, path, true);
}

}  // namespace cairn::tools::bulk
