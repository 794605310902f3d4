#include "client/fuse/thread_state.h"

#include <csignal>
#include <fstream>
#include <string>

namespace cairn::client {

// The file `stat` is avoided: reading it waits for an execve(2), which closes files and so may wait
// for this mount.
std::optional<ThreadState> threadState(uint32_t thread) {
  const std::string directory = "/proc/" + std::to_string(thread);
  ThreadState out{.exiting = true};
  std::ifstream status(directory + "/status");
  for (std::string line; std::getline(status, line);) {
    const char* value = line.c_str() + (line.find('\t') + 1);
    if (line.starts_with("State:")) out.state = *value;
    // A thread that exits gives up its memory before its files.
    if (line.starts_with("VmSize:")) out.exiting = false;
    // A signal that ends a process is pending as SIGKILL in each of its threads.
    if (line.starts_with("SigPnd:"))
      out.killed = (std::strtoull(value, nullptr, 16) & (1u << (SIGKILL - 1))) != 0;
  }
  if (out.state == 0) return std::nullopt;
  if (int64_t ns = 0; std::ifstream(directory + "/schedstat") >> ns)
    out.cpuTime = std::chrono::nanoseconds(ns);
  return out;
}

}  // namespace cairn::client
