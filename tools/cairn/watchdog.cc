#include "tools/cairn/watchdog.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>

#include "common/base/owned_fd.h"

namespace cairn::tools {

namespace {

// The watchdog's descriptors. Any write to the first aborts the mount, so it must not be an output.
enum WatchdogFd { kAbortFd, kParentStatusFd, kParentFd, kWatchdogFds };
constexpr int kParentCheckMs = 1000;

// The descriptor stays tied to this connection, even if Linux reuses the device number.
int openAbortFile(const std::string& device) {
  const std::string name = "./" + device.substr(device.find(':') + 1) + "/abort";
  const int fd = ::open(("/sys/fs/fuse/connections/" + name).c_str(), O_WRONLY | O_CLOEXEC);
  if (fd >= 0) return fd;
  const OwnedFd context(::fsopen("fusectl", FSOPEN_CLOEXEC));
  if (context.fd < 0 || ::fsconfig(context.fd, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0)
    return -1;
  const OwnedFd detached(::fsmount(context.fd, FSMOUNT_CLOEXEC, 0));
  return detached.fd < 0 ? -1 : ::openat(detached.fd, name.c_str(), O_WRONLY | O_CLOEXEC);
}

}  // namespace

Watchdog::~Watchdog() {
  if (child_ < 0 || ::waitpid(child_, nullptr, WNOHANG) != 0) return;
  ::kill(child_, SIGKILL);
  ::waitpid(child_, nullptr, 0);
}

Result<void> Watchdog::start(const std::string& device) {
  if (device.empty()) return fail(Errc::kBusy, "the mount has left its directory");
  const OwnedFd abortFile(openAbortFile(device));
  if (abortFile.fd < 0) return fail(errnoError(errno, "/sys/fs/fuse/connections"));
  const OwnedFd status(::open("/proc/self/status", O_RDONLY | O_CLOEXEC));
  const OwnedFd process(static_cast<int>(::syscall(SYS_pidfd_open, ::getpid(), 0)));
  if (status.fd < 0 || process.fd < 0) return fail(errnoError(errno, "the watchdog's descriptors"));
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, abortFile.fd, kAbortFd);
  ::posix_spawn_file_actions_adddup2(&actions, status.fd, kParentStatusFd);
  ::posix_spawn_file_actions_adddup2(&actions, process.fd, kParentFd);
  ::posix_spawn_file_actions_addclosefrom_np(&actions, kWatchdogFds);
  ::posix_spawn_file_actions_addchdir_np(&actions, "/");
  // A signal to the whole service must not end the watchdog before the mount. SIGKILL cannot be
  // blocked, so the watchdog also leaves the process group of the mount and of its caller.
  sigset_t all;
  sigfillset(&all);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigmask(&attributes, &all);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
  const char* argv[] = {kName, nullptr};
  pid_t child = 0;
  const int err = ::posix_spawn(&child, "/proc/self/exe", &actions, &attributes,
                                const_cast<char**>(argv), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (err != 0) return fail(errnoError(err, "a process for the watchdog"));
  child_ = child;
  return {};
}

int watchdogMain() {
  ::prctl(PR_SET_NAME, Watchdog::kName);
  pollfd ended{kParentFd, POLLIN, 0};
  while (::poll(&ended, 1, kParentCheckMs) <= 0 && !isDying(kParentStatusFd)) {
  }
  return ::write(kAbortFd, "1", 1) == 1 ? 0 : 1;
}

bool isDying(int statusFd) {
  char buffer[16384];
  const ssize_t got = ::pread(statusFd, buffer, sizeof buffer, 0);
  if (got < 0) return errno == ESRCH;
  const std::string_view status(buffer, static_cast<size_t>(got));
  // After a crash, a process waits for its threads before it dumps core, so it is no zombie.
  return status.contains("\nState:\tZ") || status.contains("\nCoreDumping:\t1");
}

}  // namespace cairn::tools
