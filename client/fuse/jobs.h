// Names the job of a process after its control groups (cairn-top(7)). Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::client {

// `cgroups` is the text of /proc/PID/cgroup. Returns a name like "slurm:4711", or "" for no text.
std::string jobIn(std::string_view cgroups);

// Returns "" if the thread is gone. Never call it on the thread that serves a mount. The read takes
// the kernel's global cgroup lock. The holder of that lock can wait for the address space of a
// process, and a page fault of that process can wait for the mount.
std::string jobOfThread(uint32_t thread);

}  // namespace cairn::client
