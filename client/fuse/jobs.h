// Names the job of a process after its control groups (cairn-top(7)). Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::client {

// `cgroups` is the text of /proc/PID/cgroup. Returns a name like "slurm:4711", or "" for no text.
std::string jobIn(std::string_view cgroups);

// Returns "" if the thread is gone.
//
// Calling this on the thread that serves a mount can deadlock, in a cycle of three waits:
//  1. This call waits for the kernel's global cgroup lock.
//  2. The holder of that lock waits for the address space of some process.
//  3. That process is in a page fault, and waits for the mount.
std::string jobOfThread(uint32_t thread);

}  // namespace cairn::client
