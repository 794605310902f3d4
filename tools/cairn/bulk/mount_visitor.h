// The base of the visitors that walk trees on Cairn mounts, and continue after errors.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include "common/base/result.h"
#include "tools/cairn/tree_walk.h"

namespace cairn::tools::bulk {

using Status = struct statx;

// Follows no symbolic link, and triggers an automount only at the top. Returns 0 or an errno.
int statusOf(const TreeEntry& entry, Status& status);
inline bool isMountPoint(const Status& status) {
  return (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}
bool isOnCairn(const Status& status);

// Prints a line on standard error, in place of the line of progress.
void warn(const std::string& text);

class MountVisitor : public TreeVisitor {
 public:
  [[nodiscard]] int exitCode() const { return failed_ ? 1 : 0; }

 protected:
  // Sets `top.type`. Reports an error and returns false if the top is not on a Cairn mount.
  bool accept(TreeEntry& top, const Status& status);
  // These print an error, and make the exit code 1.
  void report(const std::string& text);
  void report(const TreeEntry& entry, int error);

 private:
  std::atomic<bool> failed_ = false;
};

}  // namespace cairn::tools::bulk
