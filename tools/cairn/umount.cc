// umount.fuse.cairn: the helper of umount(8). It leaves the unmounting to umount(8) itself, and
// then waits until the mount's process has stored its buffered data.
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <thread>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"
#include "tools/cairn/exit_note.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/volume_map.h"

namespace cairn::tools {

namespace {

// Returns false if `condition` is still false after `patience`.
bool becomesTrue(const std::function<bool()>& condition, Duration patience) {
  constexpr Duration kInterval = 2ms;
  for (Duration waited = 0s; !condition(); waited += kInterval) {
    if (waited >= patience) return false;
    std::this_thread::sleep_for(kInterval);
  }
  return true;
}

// The process limits its own wait for the servers (client/fuse/mount.cc).
int awaitMountProcess(const ExitNote& note, const std::string& directory,
                      const std::string& device) {
  const std::string name = quotedName(directory);
  if (note.serving() && !client::whereMounted(device).empty()) return 0;
  // A detached mount, or one in a namespace that /proc does not show, can keep the filesystem.
  if (!becomesTrue([&] { return !note.serving(); }, 5s)) {
    std::fprintf(stderr, "cairn: %s is unmounted, but its process has not begun to end: %s\n",
                 name.c_str(),
                 "the filesystem is still in use elsewhere, or the process is stopped");
    return 0;
  }
  const auto finished = [&] { return note.finished(); };
  if (!becomesTrue(finished, 3s)) {
    std::fprintf(stderr, "cairn: %s is unmounted; waiting until its buffered data is stored\n",
                 name.c_str());
    becomesTrue(finished, Duration::max());
  }
  const Result<void> stored = note.outcome();
  if (stored) return 0;
  printError(Error{
      Errc::kIo, name + " is unmounted, but recent writes may be lost: " + stored.error().message});
  return 1;
}

}  // namespace

int unmountHelperMain(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.empty() || words[0].starts_with('-')) {
    std::fputs(
        "usage: umount.fuse.cairn DIR [OPTION...]\nCalled by umount(8); see mount.cairn(8).\n",
        stderr);
    return words.size() == 1 && (words[0] == "-h" || words[0] == "--help") ? 0 : 2;
  }
  // -i keeps umount(8) from calling this helper again. -c keeps it from looking at a mount that may
  // hang, but is allowed only for root.
  std::vector<std::string> command = {"/bin/umount", ::getuid() == 0 ? "-ic" : "-i"};
  command.insert(command.end(), words.begin(), words.end());
  const std::string& directory = words[0];
  const std::string device = client::deviceOf(directory);
  // A lazy unmount must not wait. With -N, the directory belongs to another mount namespace.
  const bool wanted = std::ranges::count(words, "-l") + std::ranges::count(words, "-N") == 0;
  ExitNote note;
  const bool waits = wanted && !device.empty() && note.open(device);
  const int code = runAndWait(command);
  if (code != 0)
    if (const auto idle = volume::checkNoneMapped(directory); !idle) printError(idle.error());
  return code == 0 && waits ? awaitMountProcess(note, directory, device) : code;
}

}  // namespace cairn::tools
