// `cairn reload [MOUNT]`: makes mounts run the installed program and read their settings again,
// while they stay in use. The mount's side is in successor.h.
#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdio>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"
#include "tools/cairn/mount_control.h"

namespace cairn::tools {

namespace {

Result<void> reloadMount(const std::string& point) {
  const std::string name = quotedName(point);
  client::ReloadAnswer answer;
  const int err = controlMount(point.c_str(), client::kReload, &answer);
  if (err == ENOTTY)
    return fail(Errc::kNotSupported,
                name + " is served by an older release, which cannot reload; mount it again");
  if (err == EPERM)
    return fail(Errc::kPermission, name + ": only root and the user who mounted it may reload it");
  if (err != 0) return fail(errnoError(err, name));
  if (answer.refusal[0] != '\0')
    return fail(Errc::kBusy, name + " was not reloaded, and goes on as before: " + answer.refusal);
  std::printf("%s runs cairn %s; it paused for %u ms\n", name.c_str(), answer.version,
              answer.pausedMs);
  return {};
}

}  // namespace

void addReloadCommand(CLI::App& app, int& exitCode) {
  auto path = std::make_shared<std::string>();
  auto* c = app.add_subcommand(
      "reload", "Upgrade mounts to the installed release and settings, while they stay in use");
  c->add_option("MOUNT", *path,
                "A mount, or any file on it (default: all mounts of Cairn on this machine)");
  c->callback([path, &exitCode] { exitCode = forMounts(*path, reloadMount); });
}

}  // namespace cairn::tools
