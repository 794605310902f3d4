// The files of `cairn bench`: their contents and their I/O. Each error message names the file.
// An object belongs to one thread at a time.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/owned_fd.h"
#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools::speed {

// Contents that do not compress, that differ in every block, and that cost little time to make:
// 1 MiB of random bytes is repeated, and each block begins with its file's number and its offset.
class BenchData {
 public:
  static constexpr size_t kBytes = kMiB;
  explicit BenchData(uint64_t seed);

  // The bytes of a range of whole blocks, which must not cross a multiple of kBytes.
  const void* contents(uint64_t file, uint64_t offset, size_t size);
  // kBytes of memory that is aligned for O_DIRECT.
  void* space() { return space_.data(); }

 private:
  struct alignas(kBlockSize) Block {
    uint64_t words[kBlockSize / sizeof(uint64_t)];
  };
  std::vector<Block> pattern_, space_;
};

class BenchFile {
 public:
  // `number` selects the contents. `data` must outlive the file.
  static Result<std::unique_ptr<BenchFile>> open(const std::string& path, int flags,
                                                 uint64_t number, BenchData& data);
  BenchFile(int fd, std::string path, uint64_t number, BenchData& data)
      : file_(fd), path_(std::move(path)), number_(number), data_(data) {}

  Result<void> write(uint64_t offset, size_t size);
  // Errors: kCorrupt if the bytes are not those of write().
  Result<void> readAndVerify(uint64_t offset, size_t size);
  Result<void> sync();
  Result<void> syncData();
  // Removes the file's first `size` bytes from the kernel's page cache. Returns true if they are
  // known to be gone. Requires: the file is synced, and is open for reading.
  bool evict(uint64_t size);

 private:
  [[nodiscard]] std::unexpected<Error> failed(int err, const char* action) const;

  const OwnedFd file_;
  const std::string path_;
  const uint64_t number_;
  BenchData& data_;
};

}  // namespace cairn::tools::speed
