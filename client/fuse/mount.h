// Mounting: options, the checks before mounting, and the life of a mount from connect to unmount.
// Used by `cairn mount` and mount.cairn.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/core/credentials.h"
#include "client/core/filesystem.h"
#include "client/fuse/mount_probe.h"
#include "client/fuse/successor_hooks.h"
#include "client/options/mount_options.h"
#include "common/base/env.h"
#include "common/base/result.h"
#include "common/reactor/uring_reactor.h"

namespace cairn::client {

struct MountOptions {
  std::string directory;     // absolute
  std::string source;        // the addresses of the MDS, as the user gave them
  std::string subdirectory;  // the absolute path of the directory to show; empty: the root
  Options filesystem;
  GivenOptions given;
  uint64_t kernelReadaheadBytes = 8 * kMiB;
  // If set, this function is called with the filesystem and returns a wrapper around it, such as
  // the layer that shows views. The kernel's requests then go to the wrapper. The last argument is
  // supplementaryGroups() (asker.h).
  std::function<std::unique_ptr<Filesystem>(Env&, std::unique_ptr<Filesystem>, GroupsOf)> inFront;
  // Called when the kernel has ended the mount, before buffered data is stored.
  std::function<void()> onUnmounted = [] {};
  SuccessorHooks successor;
  // If set, runMount() continues this mount instead of mounting.
  std::optional<schema::Handover::Reader> predecessor;
};

// Checks that `directory` is a directory and not already a Cairn mount, and that /dev/fuse works.
// Also detects a *dead* mount, whose process is gone ("transport endpoint is not connected"). Each
// error message tells the user what to do.
Result<void> checkMountPoint(const std::string& directory);

// If `directory` is a dead Cairn mount, unmounts it.
void clearDeadMount(const std::string& directory);

using OnMounted = std::function<void(const std::string& device)>;  // MAJ:MIN

// Connects, mounts, calls `onMounted`, and serves until the unmount (by umount, fusermount3 -u, or
// setting `stop`). Then flushes all written data, and ends the MDS session. After a reload,
// returns with the filesystem still mounted and the session alive (SuccessorHooks::keep).
Task<Result<void>> runMount(Env& env, UringReactor& reactor, MountOptions options, Event& stop,
                            MountProbe& probe, OnMounted onMounted);

}  // namespace cairn::client
