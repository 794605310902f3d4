#include "common/crypto/key_command.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "common/crypto/key_file.h"

namespace cairn {
namespace {

// The shell leads a new process group. It inherits neither blocked signals nor other descriptors.
Result<pid_t> spawnShell(const std::string& command, int output) {
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t signals;
  ::sigemptyset(&signals);
  ::posix_spawnattr_setsigmask(&attributes, &signals);
  ::sigaddset(&signals, SIGPIPE);
  ::posix_spawnattr_setsigdefault(&attributes, &signals);
  ::posix_spawnattr_setflags(
      &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  const char* argv[] = {"sh", "-c", command.c_str(), nullptr};
  pid_t pid = 0;
  const int err =
      ::posix_spawn(&pid, "/bin/sh", &files, &attributes, const_cast<char**>(argv), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  if (err != 0) return fail(errnoError(err, "/bin/sh"));
  return pid;
}

Result<void> awaitShell(pid_t pid, Duration limit) {
  const auto limitMs = std::chrono::ceil<std::chrono::milliseconds>(limit).count();
  pollfd ended{static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)), POLLIN, 0};
  const int ready = ended.fd < 0 ? -1 : ::poll(&ended, 1, static_cast<int>(limitMs));
  const int err = errno;
  if (ended.fd >= 0) ::close(ended.fd);
  if (ready != 1) ::kill(-pid, SIGKILL);
  int status = 0;
  ::waitpid(pid, &status, 0);
  if (ready < 0) return fail(errnoError(err, "cannot wait for the command"));
  if (ready == 1 && status == 0) return {};
  const std::string how = ready == 0 ? "did not end within " + std::to_string(limitMs / 1000) + " s"
                          : WIFEXITED(status)
                              ? "exited with " + std::to_string(WEXITSTATUS(status))
                              : "was killed by signal " + std::to_string(WTERMSIG(status));
  return fail(Errc::kUnavailable, "the command " + how + "; try it as the user of the daemon");
}

}  // namespace

// The pipe holds a whole key file, so it is read after the command has ended. The read does not
// wait for the end of the pipe, because the command may have started an agent that keeps it open.
Result<std::string> runKeyCommand(const std::string& command, Duration limit) {
  int pipe[2];
  if (::pipe2(pipe, O_CLOEXEC | O_NONBLOCK) != 0) return fail(errnoError(errno, "pipe"));
  const auto pid = spawnShell(command, pipe[1]);
  ::close(pipe[1]);
  const Result<void> ended = pid ? awaitShell(*pid, limit) : fail(pid.error());
  std::string text(kMaxKeyFileBytes + 1, '\0');
  text.resize(static_cast<size_t>(std::max<ssize_t>(::read(pipe[0], text.data(), text.size()), 0)));
  ::close(pipe[0]);
  if (text.size() > kMaxKeyFileBytes)
    return fail(Errc::kInvalid, "the output is too large; the command must print only a key file");
  TRY(ended);
  return text;
}

}  // namespace cairn
