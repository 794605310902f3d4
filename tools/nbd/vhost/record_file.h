// The records of all queues of a disk (virtqueue.h), in a file that the hypervisor keeps open. So
// they outlive this process. FORMAT.md has the layout.
#pragma once

#include <span>

#include "tools/nbd/vhost/channel.h"
#include "tools/nbd/vhost/shared_file.h"

namespace cairn::nbd::vhost {

class RecordFile {
 public:
  // Creates a file without unfinished requests, and sets `area.size` and `area.fileOffset`.
  static Result<SharedFd> create(InflightArea& area);
  // Errors: kVersion if another program, or a later release, has created the file.
  static Result<RecordFile> open(int fd, const InflightArea& area);

  // Empty if the file has no such queue. Valid as long as this object or a copy of it.
  [[nodiscard]] std::span<uint32_t> recordOf(uint32_t queue) const;

 private:
  SharedFile file_;
  InflightArea area_;
};

}  // namespace cairn::nbd::vhost
