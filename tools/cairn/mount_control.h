// Sends the commands of client/fuse/control.h to the mounts of this machine.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn::tools {

// Returns 0 or an errno. `point` can be a file, for a bind mount. Safe to call after fork(2).
int controlMount(const char* point, unsigned command, void* argument = nullptr);

// Runs `ask` in a child process, because a call into a mount that hangs may not even end with
// SIGKILL. If `ask` returns true within `patience`, copies the child's `answer` into this process,
// and returns true. Requires: `answerBytes` is at most PIPE_BUF.
bool askMountWithin(std::chrono::nanoseconds patience, const std::function<bool()>& ask,
                    void* answer, size_t answerBytes);

// Calls `action` with the mount point of `path`. If `path` is empty, calls it once for each mounted
// Cairn filesystem, even after a failure. Prints the errors, and returns the exit code.
int forMounts(const std::string& path,
              const std::function<Result<void>(const std::string&)>& action);

}  // namespace cairn::tools
