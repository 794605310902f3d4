// Reads from proc(5) the state of an application thread that has sent a request to the mount.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/units.h"

namespace cairn::client {

struct ThreadState {
  char state = 0;                        // R, S, D, ...
  bool exiting = false;                  // the thread is exiting and closing its files
  bool killed = false;                   // SIGKILL is pending
  std::optional<Duration> cpuTime = {};  // empty on kernels without CONFIG_SCHED_INFO
};

// Returns nullopt if the thread is gone, or if /proc hides the thread from this process. Never
// waits for the thread.
std::optional<ThreadState> threadState(uint32_t thread);

}  // namespace cairn::client
