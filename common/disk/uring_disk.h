// Files and block devices on a UringReactor, with O_DIRECT. Use it on the reactor's thread. The
// reactor must outlive the UringDisk and its files.
//
// open() may reserve and zero space, so it runs on the reactor's thread pool. Reads and writes are
// io_uring operations. If an operation's memory is a single piece of the registered arena, it is
// passed as a fixed buffer. A durable write is RWF_DSYNC, sync() is fdatasync.
#pragma once

#include "common/disk/disk.h"
#include "common/reactor/uring_reactor.h"

namespace cairn {

class UringDisk final : public Disk {
 public:
  explicit UringDisk(UringReactor& reactor) : reactor_(reactor) {}
  Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) override;
  Task<Result<bool>> makeDirectory(std::string path) override;
  Task<Result<void>> remove(std::string path) override;
  Task<Result<uint64_t>> freeBytes(std::string path) override;

 private:
  UringReactor& reactor_;
};

}  // namespace cairn
