// A part of a file that is mapped for reading and writing, and shared with the hypervisor.
#pragma once

#include <memory>

#include "common/base/buffer.h"
#include "common/base/result.h"

namespace cairn::nbd::vhost {

class SharedFile {
 public:
  SharedFile() = default;  // empty
  // `fd` may be closed afterwards. Errors: kBadMessage if the file does not have that part, or if
  // `offset` is not a multiple of 16.
  static Result<SharedFile> map(int fd, uint64_t offset, uint64_t size);
  [[nodiscard]] MutBytes bytes() const { return bytes_; }

 private:
  std::shared_ptr<void> mapping_;
  MutBytes bytes_;
};

}  // namespace cairn::nbd::vhost
