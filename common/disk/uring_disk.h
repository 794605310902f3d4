// Files and block devices on a UringReactor, with O_DIRECT. Use it on the reactor's thread. The
// reactor must outlive the UringDisk and its files.
//
// open() may reserve and zero space, so it runs on the reactor's thread pool. Reads and writes are
// io_uring operations. An operation uses io_uring's fixed buffers if its memory is one contiguous
// range within the region given to UringReactor::registerArena(). A durable write is RWF_DSYNC,
// sync() is fdatasync.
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
