// System calls for paths of any length. The kernel takes only PATH_MAX bytes in one call, but a
// tree can be deeper. Each function sets errno on failure.
#pragma once

#include <sys/stat.h>

#include <optional>
#include <string>

namespace cairn::tools {

// Like open(2) with O_CLOEXEC.
int openLongPath(const std::string& path, int flags);
// Like lstat(2).
int lstatLongPath(const std::string& path, struct stat& status);
// Like realpath(3).
std::optional<std::string> realLongPath(const std::string& path);
// Like realLongPath(), but returns `path` on failure. Other system calls may refuse the result.
std::string resolvedLongPath(const std::string& path);

}  // namespace cairn::tools
