// `cairn down` unmounts and stops an embedded cluster.
#include <signal.h>
#include <sys/mount.h>

#include <CLI/CLI.hpp>
#include <cerrno>

#include "client/fuse/mount.h"
#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/mds_group.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/volume.h"
#include "tools/cairn/volume_map.h"

namespace cairn::tools {

namespace {

Result<void> unmountAt(const std::string& mount, const DaemonProcess& process) {
  if (!process.running()) {
    if (!mount.empty()) client::clearDeadMount(resolved(mount));
    return {};
  }
  step("unmounting " + mount);
  const std::string point = resolved(mount), device = client::deviceOf(point);
  if (client::isCairnMountedAt(point) && ::umount2(mount.c_str(), 0) != 0) {
    const int why = errno;
    if (why == EBUSY || why == EPERM) TRY(volume::checkNoneMapped(point));
    if (why == EBUSY)
      return fail(Errc::kBusy,
                  quotedName(mount) + ": in use; close what uses it (fuser -vm " +
                      quotedName(mount) +
                      "), unexport volumes whose sockets lie in it, then run this again");
    if (why == EPERM) {
      if (runAndWait({"fusermount3", "-u", "--", mount}) != 0)
        return fail(
            Errc::kBusy,
            quotedName(mount) +
                ": fusermount3 could not unmount it; close what uses it, then run this again");
    } else if (why != EINVAL && why != ENOENT) {  // both mean that it is not mounted
      return fail(errnoError(why, quotedName(mount)));
    }
  }
  // A bind mount, or a copy in another namespace, keeps the mount's process running. If the process
  // ends all the same, `other` is a new mount that has been given the same device number.
  const std::string other = client::whereMounted(device);
  if (!other.empty() && !process.awaitEnd(1)) {
    step("still mounted at " + other + "; programs there are disconnected in 30 s");
  } else {
    (void)process.awaitEnd(kStopSec);
  }
  TRY(process.stop(SIGTERM, kStopSec));  // if it still runs
  if (const std::string error = process.exitError(); !error.empty())
    printError(Error(Errc::kIo, quotedName(mount) + ": not all writes were stored: " + error));
  return {};
}

// The leader of a group stops first, because it needs the others to seal the audit trail.
Result<void> stopAllMds(const Embedded& e) {
  std::vector<std::string> names = e.mdsNames();
  if (names.size() > 1) {
    const auto leader = std::ranges::find(e.mdsPorts, leaderPort(e));
    if (leader != e.mdsPorts.end())
      std::iter_swap(names.begin(), names.begin() + (leader - e.mdsPorts.begin()));
  }
  for (const std::string& name : names) {
    DaemonProcess mds(e, name);
    if (mds.running()) step("stopping " + (names.size() > 1 ? name : "the metadata server"));
    TRY(mds.stop(SIGTERM, kStopSec));
  }
  return {};
}

Result<void> down(const std::string& data) {
  std::string directory = normalPath(data.empty() ? defaultDataDirectory() : data);
  auto lock = EmbeddedLock::take(directory);
  TRY(lock);
  auto loaded = Embedded::load(directory);
  TRY(loaded);
  const Embedded& e = *loaded;
  // Unmount first: if the mount is in use, the command must stop nothing.
  TRY(unmountAt(e.mount, DaemonProcess(e, "mount")));
  TRY(volume::stopExports(e));
  TRY(DaemonProcess(e, "tierd").stop(SIGTERM, kStopSec));
  // Stop the MDS first, or it would hand the groups of each stopped OSD to those that stop next.
  TRY(stopAllMds(e));
  for (const auto& o : e.osds) {
    DaemonProcess process(e, "osd" + std::to_string(o.number));
    if (process.running()) step("stopping osd" + std::to_string(o.number));
    TRY(process.stop(SIGTERM, kStopSec));
  }
  step("The cluster is down; its data stays in " + quotedName(directory) + ".");
  return {};
}

}  // namespace

void addDownCommand(CLI::App& app, int& exitCode) {
  auto data = std::make_shared<std::string>();
  auto* c =
      app.add_subcommand("down", "Flush, unmount and stop an embedded cluster; the data stays");
  c->add_option("--data", *data,
                "Where its daemons keep everything (default: ~/.local/share/cairn)")
      ->type_name("DIR");
  c->callback([data, &exitCode] {
    const auto done = down(*data);
    if (!done) printError(done.error());
    exitCode = done ? 0 : 1;
  });
}

}  // namespace cairn::tools
