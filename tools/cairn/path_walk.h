// Resolves a path on a mounted Cairn filesystem using only /proc and the metadata servers. No
// system call reaches the mount, so this works while the mount hangs. (The exception is a mount of
// a subdirectory that no process has used yet.) The requests do not make the MDS recall leases.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

// A path, split at the Cairn mount point that it reaches.
struct MountEntry {
  std::string point;  // the mount point
  // The mount point shows the path `subtree` below the directory `base`.
  InodeId base;
  std::string subtree;
  std::vector<Endpoint> servers;
  std::vector<std::string> rest;  // the unresolved path components, from the mount point on
};

// Resolves `path`, following symbolic links, until it reaches a Cairn mount point. kInvalid if the
// path leads to no mounted Cairn filesystem.
Result<MountEntry> enterMount(const std::string& path);

// An inode as the MDS knows it. Size and times may be stale while a client writes the file.
struct WalkedFile {
  InodeId ino;
  PoolId pool;
  uint32_t mode = 0, chunkCount = 0;
  uint64_t size = 0;
};

// The result of walk(), which resolves MountEntry::rest. If a symbolic link or ".." leads out of
// the filesystem, `elsewhere` is set instead of `file`. The caller then starts again with
// enterMount(elsewhere).
struct Walked {
  WalkedFile file;
  std::string elsewhere;
};
Task<Result<Walked>> walk(MdsConnection& connection, MountEntry entry);

// Resolves `path` with enterMount() and walk(), across any number of mounts, and runs `work` on the
// file. `work` gets an Env with the key of the cluster in which the file was found.
using WalkedWork = std::function<Task<Result<void>>(Env&, const MountEntry&, const WalkedFile&)>;
Task<Result<void>> withWalkedFile(Env& env, std::string path, WalkedWork work);

// The path of a live directory from the root of the filesystem. Errors: kStale or kNotFound if the
// directory was removed.
Task<Result<std::string>> pathOfDirectory(MdsConnection& connection, InodeId dir);

}  // namespace cairn::tools
