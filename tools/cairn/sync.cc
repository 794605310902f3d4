// `cairn sync [PATH]`: makes the buffered data of this machine's mounts durable. sync(2) and
// syncfs(2) do not reach a filesystem that is served through FUSE.
#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <map>

#include "client/fuse/control.h"
#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

namespace {

// The mount point of a bind mount can be a file.
Result<void> syncMount(const std::string& directory) {
  const int fd = ::open(directory.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return fail(errnoError(errno, quotedName(directory)));
  const int err = ::ioctl(fd, client::kSyncMount) == 0 ? 0 : errno;
  ::close(fd);
  if (err == 0) return {};
  if (err == ENOTTY)
    return fail(Errc::kNotSupported,
                directory +
                    " is served by an older release, which does not support cairn sync: mount it "
                    "again, or use fsync(2) on its files");
  return fail(
      errnoError(err, quotedName(directory) + ": not everything that was written is durable"));
}

// Returns one mount point per filesystem; a filesystem may be mounted in several places.
Result<std::vector<std::string>> mountsToSync() {
  std::map<std::string, std::string> byDevice;
  for (const client::MountLine& m : client::mountTable())
    if (m.isCairn()) byDevice.try_emplace(m.device, m.directory);
  if (byDevice.empty())
    return fail(Errc::kNotFound,
                "no Cairn filesystem is mounted on this machine; mount one with: cairn mount");
  std::vector<std::string> directories;
  for (auto& [device, directory] : byDevice) directories.push_back(std::move(directory));
  return directories;
}

Result<std::vector<std::string>> mountOf(const std::string& path) {
  auto found = mountedPath(path);
  TRY(found);
  return std::vector<std::string>{found->mount};
}

// Tries every mount, even after a failure.
int syncMounts(const std::string& path) {
  auto mounts = path.empty() ? mountsToSync() : mountOf(path);
  int exitCode = 0;
  if (!mounts) {
    printError(mounts.error());
    return 1;
  }
  for (const std::string& directory : *mounts) {
    auto synced = syncMount(directory);
    if (synced) continue;
    printError(synced.error());
    exitCode = 1;
  }
  return exitCode;
}

}  // namespace

void addSyncCommand(CLI::App& app, int& exitCode) {
  auto path = std::make_shared<std::string>();
  auto* sync =
      app.add_subcommand("sync", "Make the buffered writes of this machine's mounts durable");
  sync->add_option("MOUNT", *path,
                   "A mount, or any file on it (default: all mounts of Cairn on this machine)");
  sync->callback([path, &exitCode] { exitCode = syncMounts(*path); });
}

}  // namespace cairn::tools
