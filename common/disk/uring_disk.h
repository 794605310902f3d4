// Files and block devices on a UringReactor, with O_DIRECT. Use this class on the reactor's thread.
// The reactor must outlive the UringDisk and all files opened through the UringDisk.
//
// open() may reserve space and fill it with zeros. These steps are blocking, so open() runs on the
// reactor's thread pool. Reads and writes are io_uring operations. An operation uses io_uring's
// fixed buffers if the operation's memory is one contiguous range within the region given to
// UringReactor::registerArena(). A durable write uses RWF_DSYNC, and sync() uses fdatasync.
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
