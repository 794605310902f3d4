// A File that encrypts each block on its way to another File. A block keeps its offset, so this
// File has the same durability as the underlying file, and its writes tear in the same way.
#pragma once

#include <memory>

#include "common/crypto/ciphers.h"
#include "common/disk/disk.h"

namespace cairn {

class EncryptedFile final : public File {
 public:
  // The underlying file holds its key headers (common/crypto/FORMAT.md) in these margins.
  struct Margins {
    uint64_t plainHeadBytes = 0;   // read and written without encryption
    uint64_t hiddenTailBytes = 0;  // not accessible, and not counted by size()
  };
  // `buffers` must outlive this object.
  EncryptedFile(std::unique_ptr<File> below, BufferPool& buffers, BlockCipher cipher,
                Margins margins);

  Task<Result<void>> read(Buffer into, uint64_t offset) override;
  Task<Result<void>> write(std::vector<Buffer> parts, uint64_t offset, bool durable) override;
  Task<Result<void>> sync() override { return below_->sync(); }
  Task<Result<void>> discard(uint64_t offset, uint64_t bytes) override;
  [[nodiscard]] uint64_t size() const override { return below_->size() - margins_.hiddenTailBytes; }

 private:
  // The number of bytes of this range that lie in the plain head.
  [[nodiscard]] size_t plainBytes(uint64_t offset, size_t bytes) const;

  const std::unique_ptr<File> below_;
  BufferPool& buffers_;
  BlockCipher cipher_;
  const Margins margins_;
};

}  // namespace cairn
