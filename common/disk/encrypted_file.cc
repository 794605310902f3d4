#include "common/disk/encrypted_file.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn {

EncryptedFile::EncryptedFile(std::unique_ptr<File> below, BufferPool& buffers, BlockCipher cipher,
                             Margins margins)
    : below_(std::move(below)), buffers_(buffers), cipher_(std::move(cipher)), margins_(margins) {}

size_t EncryptedFile::plainBytes(uint64_t offset, size_t bytes) const {
  return std::clamp(margins_.plainHeadBytes, offset, offset + bytes) - offset;
}

Task<Result<void>> EncryptedFile::read(Buffer into, uint64_t offset) {
  if (offset + into.size() > size()) co_return fail(Errc::kInvalid, "a read past the file's end");
  CO_TRY(co_await below_->read(into, offset));
  const size_t plain = plainBytes(offset, into.size());
  cipher_.decrypt((offset + plain) / kBlockSize, into.bytes().subspan(plain));
  co_return {};
}

// Encrypts into new buffers, because the caller's may be on their way to other OSDs.
Task<Result<void>> EncryptedFile::write(std::vector<Buffer> parts, uint64_t offset, bool durable) {
  uint64_t at = offset;
  for (Buffer& part : parts) {
    if (at + part.size() > size()) co_return fail(Errc::kInvalid, "a write past the file's end");
    Buffer out = buffers_.get(part.size());
    const size_t plain = plainBytes(at, part.size());
    std::copy_n(part.data(), plain, out.data());
    cipher_.encrypt((at + plain) / kBlockSize, part.bytes().subspan(plain), out.data() + plain);
    at += part.size();
    part = std::move(out);
  }
  co_return co_await below_->write(std::move(parts), offset, durable);
}

Task<Result<void>> EncryptedFile::discard(uint64_t offset, uint64_t bytes) {
  if (offset + bytes > size()) co_return fail(Errc::kInvalid, "a discard past the file's end");
  co_return co_await below_->discard(offset, bytes);
}

}  // namespace cairn
