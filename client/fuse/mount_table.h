// The kernel's table of mounts, as this process sees it: proc_pid_mountinfo(5). Reading the table
// sends no request to any filesystem, so it works while a mount hangs.
#pragma once

#include <string>
#include <vector>

namespace cairn::client {

constexpr const char* kMountTable = "/proc/self/mountinfo";

struct MountLine {
  std::string id, parentId;
  std::string device;     // MAJ:MIN
  std::string root;       // the subtree that is mounted (bind mounts)
  std::string directory;  // where it is mounted
  std::string options;    // the mount's options, then the filesystem's options
  std::string type, source;
  // Empty if the mount shows the whole Cairn filesystem. Otherwise, the "/PATH" of the
  // "HOST:PORT:/PATH" that was mounted. That path may have been renamed since, and is relative to
  // the realm of the mount's key.
  std::string subdirectory;

  [[nodiscard]] bool isCairn() const { return type == "fuse.cairn"; }
};

// If several returned lines have the same directory, the last of them is the visible mount.
std::vector<MountLine> mountTable(const std::string& file = kMountTable);

// The lower, upper and work directories of an overlay; empty for other mounts. The paths are those
// that mount(2) was given, so they may be relative, outdated or from another mount namespace.
std::vector<std::string> overlayLayers(const MountLine& mount);

// MAJ:MIN of the mount at `directory`; empty if nothing is mounted there.
std::string deviceOf(const std::string& directory);

// Looks for a Cairn mount of `device` (MAJ:MIN) in all mount namespaces that /proc shows. Returns
// its location for use in a message: "/mnt", or "/mnt in the mount namespace of process 42". Empty
// if none is found.
std::string whereMounted(const std::string& device);

// The result of pathsInUse(): the paths that are in use below the mount at `directory`. They are
// relative to `directory`, like "/a/b". Covers all mount namespaces that /proc shows.
struct PathsInUse {
  std::vector<std::string> mountPoints;  // also through bind mounts
  std::vector<std::string> held;         // sources of bind mounts, and working directories
};
PathsInUse pathsInUse(const std::string& directory);

// `directory` is absolute and without symbolic links.
bool isCairnMountedAt(const std::string& directory);

}  // namespace cairn::client
