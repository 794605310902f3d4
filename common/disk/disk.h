// Files and block devices accessed with direct I/O. The real implementation is UringDisk (io_uring,
// O_DIRECT). The simulated one is sim::SimDisk, which can lose or tear unsynced writes, flip bits,
// and delay or fail operations. Make all calls on the reactor's thread.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/reactor/task.h"

namespace cairn {

class File {
 public:
  virtual ~File() = default;  // no operation may be in flight
  // For read() and write(): offsets, sizes and memory addresses must be multiples of kBlockSize.
  // The operation keeps its Buffers alive until it ends. A device error is kIo.
  // A read past the end of the file fails with kInvalid.
  virtual Task<Result<void>> read(Buffer into, uint64_t offset) = 0;
  // The data is readable when the write completes. If `durable` is set (RWF_DSYNC), the data is
  // also durable at that point. Otherwise the data is durable only after sync(). A power loss may
  // keep all, none or any subset of the 4 KiB blocks of an unsynced write.
  virtual Task<Result<void>> write(std::vector<Buffer> parts, uint64_t offset, bool durable) = 0;
  // Makes durable every write that completed before this call.
  virtual Task<Result<void>> sync() = 0;
  // Tells a block device that these whole blocks are unused. Their contents are undefined from the
  // start of the call until they are written again. Requires: no other operation on them is in
  // flight. Errors: kNotSupported, also for a regular file, which must keep its reserved space.
  virtual Task<Result<void>> discard(uint64_t /*offset*/, uint64_t /*bytes*/) {
    co_return fail(Errc::kNotSupported, "the data is not on a block device");
  }
  [[nodiscard]] virtual uint64_t size() const = 0;
};

struct OpenOptions {
  // Create the file with this size and reserve its space. Fails with kExists if the file exists.
  std::optional<uint64_t> createBytes = {};
  // If createBytes is set, open() also writes this many zero bytes at the start of the file, so
  // that later writes to that range do not change the file's extent metadata.
  uint64_t zeroBytes = 0;
  bool writable = true;
  // If true, the file is opened exclusively (flock on files, O_EXCL on block devices). open() then
  // fails with kBusy if another process has the file open exclusively.
  bool exclusive = true;
};

class Disk {
 public:
  virtual ~Disk() = default;
  // Fails with kNotSupported if the file system refuses O_DIRECT. The message names the file system
  // and suggests alternatives.
  virtual Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) = 0;
  // Creates a directory that only its owner may enter. Also creates any missing parents. Returns
  // false if the directory already existed. A simulated disk needs no directories: its open()
  // creates a file even if the file's directory does not exist.
  virtual Task<Result<bool>> makeDirectory(std::string /*path*/) { co_return false; }
  // Removes an empty directory, or a file that is not open. Errors: kNotFound, kNotEmpty.
  virtual Task<Result<void>> remove(std::string path) {
    co_return fail(Errc::kNotSupported, "cannot remove " + path);
  }
  // The space available to files on the file system of this path.
  virtual Task<Result<uint64_t>> freeBytes(std::string path) = 0;
};

}  // namespace cairn
