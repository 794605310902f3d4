#include "tools/cairn/mount_control.h"

#include <fcntl.h>
#include <sys/ioctl.h>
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
