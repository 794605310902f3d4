// A mount's entry in /run/mount/utab, the table in which libmount keeps the options that the kernel
// does not know. Without an entry, umount(8) takes a mount's type from statfs(2). That type is only
// "fuse", so umount(8) would not call the helper umount.fuse.cairn.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn::tools {

class UtabEntry {
 public:
  explicit UtabEntry(std::string directory) : directory_(std::move(directory)) {}
  // Removes the entry, unless the directory is a mount point again.
  ~UtabEntry();
  UtabEntry(const UtabEntry&) = delete;
  UtabEntry& operator=(const UtabEntry&) = delete;

  // Call after mounting. Does nothing for users other than root, who cannot write the table.
  Result<void> add();
  // Call this instead of add() after a reload of the mount: the old program has added the entry.
  void inherit();

 private:
  const std::string directory_;
  bool added_ = false;
};

}  // namespace cairn::tools
