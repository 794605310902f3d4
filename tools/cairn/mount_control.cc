#include "tools/cairn/mount_control.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <map>

#include "client/fuse/mount_table.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

int controlMount(const char* point, unsigned command, void* argument) {
  const int fd = ::open(point, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return errno;
  const int err = ::ioctl(fd, command, argument) == 0 ? 0 : errno;
  ::close(fd);
  return err;
}

bool askMountWithin(std::chrono::nanoseconds patience, const std::function<bool()>& ask,
                    void* answer, size_t answerBytes) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return false;
  const pid_t pid = ::fork();
  if (pid == 0) {
    // The reader of this command's output must not wait for the child.
    ::dup2(ends[1], STDIN_FILENO);
    ::closefrom(STDOUT_FILENO);
    if (ask()) (void)!::write(STDIN_FILENO, answer, answerBytes);
    ::_exit(0);
  }
  ::close(ends[1]);
  pollfd readable{ends[0], POLLIN, 0};
  const bool ended = ::poll(&readable, 1, static_cast<int>(patience / 1ms)) == 1;
  const bool answered =
      ended && ::read(ends[0], answer, answerBytes) == static_cast<ssize_t>(answerBytes);
  ::close(ends[0]);
  if (pid > 0 && ended) ::waitpid(pid, nullptr, 0);
  if (pid > 0 && !ended) ::kill(pid, SIGKILL);
  return answered;
}

int forMounts(const std::string& path,
              const std::function<Result<void>(const std::string&)>& action) {
  if (!path.empty()) {
    const auto found = locatePath(path);
    return exitCodeOf(found ? action(found->mount) : fail(found.error()));
  }
  std::map<std::string, std::string> byDevice;  // a filesystem may be mounted in several places
  for (const client::MountLine& m : client::mountTable())
    if (m.isCairn()) byDevice.try_emplace(m.device, m.directory);
  if (byDevice.empty())
    return exitCodeOf(
        fail(Errc::kNotFound,
             "no Cairn filesystem is mounted on this machine; mount one with: cairn mount"));
  int exitCode = 0;
  for (const auto& [device, directory] : byDevice) exitCode |= exitCodeOf(action(directory));
  return exitCode;
}

}  // namespace cairn::tools
