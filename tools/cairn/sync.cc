// `cairn sync [PATH]`: makes the buffered data of this machine's mounts durable. sync(2) and
// syncfs(2) do not reach a filesystem that is served through FUSE.
#include <CLI/CLI.hpp>
#include <cerrno>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"
#include "tools/cairn/mount_control.h"

namespace cairn::tools {

namespace {

Result<void> syncMount(const std::string& directory) {
  const int err = controlMount(directory.c_str(), client::kSyncMount);
  if (err == 0) return {};
  if (err == ENOTTY)
    return fail(Errc::kNotSupported,
                directory +
                    " is served by an older release, which does not support cairn sync: mount it "
                    "again, or use fsync(2) on its files");
  Error error =
      errnoError(err, quotedName(directory) + ": not everything that was written is durable");
  if (err == EIO) error.message += "; the mount's log has the cause, and what to do";
  return fail(std::move(error));
}

}  // namespace

void addSyncCommand(CLI::App& app, int& exitCode) {
  auto path = std::make_shared<std::string>();
  auto* sync =
      app.add_subcommand("sync", "Make the buffered writes of this machine's mounts durable");
  sync->add_option("MOUNT", *path,
                   "A mount, or any file on it (default: all mounts of Cairn on this machine)");
  sync->callback([path, &exitCode] { exitCode = forMounts(*path, syncMount); });
}

}  // namespace cairn::tools
