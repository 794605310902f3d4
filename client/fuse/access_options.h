// Derives the atime policy from mount options and the kernel's mount table. The kernel leaves atime
// updates to this process (FUSE inodes are S_NOATIME). But the kernel does not report a remount to
// this process, so the process watches the table for changed options. The atime options of a bind
// mount have no effect, because a request does not say which mount it came through.
#pragma once

#include <string>
#include <string_view>

#include "client/core/filesystem.h"
#include "common/base/result.h"
#include "common/reactor/uring_reactor.h"

namespace cairn::client {

// The policy that a mount's options in /proc/self/mountinfo ask for.
AccessPolicy accessPolicyOf(std::string_view mountOptions);

// Sets the atime options of the mount at `directory`. This separate step is needed because libfuse
// cannot pass these options to the kernel.
// Errors: kPermission if the process is not root.
Result<void> setAccessOptions(const std::string& directory, AccessPolicy policy);

// Sets the option nosymfollow of the mount at `directory`. Only root may do so. If the call fails,
// the caller must abort the mount.
Result<void> followNoLinks(const std::string& directory);

// Passes the new atime policy to `fs` when the options of the mount at `directory` change. Use this
// class on the reactor's thread.
class MountTableWatch {
 public:
  MountTableWatch(UringReactor& reactor, Filesystem& fs, const std::string& directory);
  ~MountTableWatch();
  MountTableWatch(const MountTableWatch&) = delete;
  MountTableWatch& operator=(const MountTableWatch&) = delete;

  // Watches the mount table until end() is called. Calls `onChanged` after each new policy.
  Task<void> run(std::function<void()> onChanged);
  void end();

 private:
  UringReactor& reactor_;
  Filesystem& fs_;
  std::string id_;       // the mount's id in the table; empty if not listed
  std::string options_;  // as last seen
  int fd_ = -1;
  bool ended_ = false;
};

}  // namespace cairn::client
