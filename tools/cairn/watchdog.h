// The *watchdog* of a mount is a child process that aborts the connection to the kernel when the
// mount's process dies.
//
// Normally the kernel does that, when the last thread has ended and /dev/fuse is closed. But on
// many kernels, a thread that drops pages cannot be killed while it waits for a page. That page may
// wait for a reply of the dead mount. The thread and the mount's users would then wait for ever.
#pragma once

#include <sys/types.h>

#include <string>

#include "common/base/result.h"

namespace cairn::tools {

class Watchdog {
 public:
  // The program runs watchdogMain() under this name.
  static constexpr char kName[] = "cairn-watchdog";

  Watchdog() = default;
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;
  // Ends the child, and leaves the connection alone.
  ~Watchdog();

  // `device` is the mount's MAJ:MIN, or empty if that is unknown. Fails if it is empty, or if
  // fusectl is not mounted and this process may not mount it.
  Result<void> start(const std::string& device);

 private:
  pid_t child_ = -1;
};

int watchdogMain();

// Whether the process of an open /proc/PID/status was killed or has crashed. Its threads may still
// exist. Returns false if the file cannot be read for another reason.
bool isDying(int statusFd);

}  // namespace cairn::tools
