// Sends the commands of client/fuse/control.h to the mounts of this machine.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn::tools {

// Returns 0 or an errno. `point` can be a file, for a bind mount. Safe to call after fork(2).
int controlMount(const char* point, unsigned command, void* argument = nullptr);

// Calls `action` with the mount point of `path`. If `path` is empty, calls it once for each mounted
// Cairn filesystem, even after a failure. Prints the errors, and returns the exit code.
int forMounts(const std::string& path,
              const std::function<Result<void>(const std::string&)>& action);

}  // namespace cairn::tools
