// The hashes and checksums of the S3 protocol. One thread at a time may use a Digest.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/buffer.h"

struct evp_md_ctx_st;

namespace cairn::s3 {

class Digest {
 public:
  enum class Kind : uint8_t { kMd5, kSha1, kSha256, kCrc32, kCrc32c, kCrc64Nvme };
  // The kind that a header such as "x-amz-checksum-crc32" carries.
  static std::optional<Kind> ofHeader(std::string_view name);
  static std::string of(Kind kind, std::string_view bytes);

  explicit Digest(Kind kind);
  void add(Bytes bytes);
  // Like add() for `length` bytes whose own digest is `crc`. Returns false and adds nothing if the
  // kind is not a CRC, or if `crc` has the wrong size for that kind.
  bool addByCrc(std::string_view crc, uint64_t length);
  // Returns the digest as bytes, most significant first, and starts a new one.
  std::string finish();

 private:
  void start();

  Kind kind_;
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> hash_;  // null for a CRC
  uint64_t crc_ = 0;
};

std::string hmacSha1(std::string_view key, std::string_view bytes);
std::string hmacSha256(std::string_view key, std::string_view bytes);

}  // namespace cairn::s3
