#include "tools/gateway/s3/digest.h"

#include <isa-l/crc.h>
#include <openssl/evp.h>

#include <array>
#include <cstring>

#include "common/base/assert.h"
#include "common/crc/crc32c.h"

namespace cairn::s3 {

namespace {

// Arithmetic modulo a CRC's polynomial. The highest of the `bits` is the coefficient of x^0.
struct CrcRing {
  unsigned bits;
  uint64_t polynomial;

  [[nodiscard]] uint64_t product(uint64_t a, uint64_t b) const {
    uint64_t sum = 0;
    for (unsigned bit = 0; bit < bits; ++bit)
      sum = sum >> 1 ^ (sum & 1) * polynomial ^ (a >> bit & 1) * b;
    return sum;
  }
  // Returns crc * x^(8 * bytes).
  [[nodiscard]] uint64_t shifted(uint64_t crc, uint64_t bytes) const {
    for (uint64_t power = uint64_t{1} << (bits - 1 - 8); bytes != 0; bytes /= 2) {
      if (bytes % 2 != 0) crc = product(crc, power);
      power = product(power, power);
    }
    return crc;
  }
};
constexpr CrcRing kRing32{32, 0xedb88320}, kRing32c{32, 0x82f63b78},
    kRing64{64, 0x9a6c9329ac4bc9b5};

// ISA-L has CRC64NVME from version 2.31 on; Debian 12 has 2.30. Table n advances a byte through n
// further bytes, so that one step takes 8 bytes.
using Crc64Tables = std::array<std::array<uint64_t, 256>, 8>;
constexpr Crc64Tables kCrc64 = [] {
  Crc64Tables tables{};
  for (uint64_t byte = 0; byte < 256; ++byte) {
    uint64_t crc = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ (crc & 1) * kRing64.polynomial;
      table[byte] = crc;
    }
  }
  return tables;
}();

uint64_t extendCrc64(uint64_t crc, Bytes bytes) {
  crc = ~crc;
  for (; bytes.size() >= 8; bytes = bytes.subspan(8)) {
    uint64_t word;
    std::memcpy(&word, bytes.data(), 8);  // Cairn runs only on little-endian machines
    word ^= std::exchange(crc, 0);
    for (size_t i = 0; i < 8; ++i) crc ^= kCrc64[7 - i][word >> 8 * i & 255];
  }
  for (const uint8_t byte : bytes) crc = crc >> 8 ^ kCrc64[0][(crc ^ byte) & 255];
  return ~crc;
}

// Fetched once: OpenSSL would otherwise search its providers for each digest.
const EVP_MD* algorithmOf(Digest::Kind kind) {
  static const std::array kFetched{EVP_MD_fetch(nullptr, "MD5", "-fips"),
                                   EVP_MD_fetch(nullptr, "SHA1", nullptr),
                                   EVP_MD_fetch(nullptr, "SHA256", nullptr)};
  return kFetched.at(std::to_underlying(kind));
}

}  // namespace

std::optional<Digest::Kind> Digest::ofHeader(std::string_view name) {
  if (name == "x-amz-checksum-crc32") return Kind::kCrc32;
  if (name == "x-amz-checksum-crc32c") return Kind::kCrc32c;
  if (name == "x-amz-checksum-crc64nvme") return Kind::kCrc64Nvme;
  if (name == "x-amz-checksum-sha1") return Kind::kSha1;
  if (name == "x-amz-checksum-sha256") return Kind::kSha256;
  return std::nullopt;
}

std::string Digest::of(Kind kind, std::string_view bytes) {
  Digest digest(kind);
  digest.add({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
  return digest.finish();
}

Digest::Digest(Kind kind)
    : kind_(kind), hash_(kind <= Kind::kSha256 ? EVP_MD_CTX_new() : nullptr, EVP_MD_CTX_free) {
  start();
}

void Digest::start() {
  crc_ = 0;
  if (kind_ > Kind::kSha256) return;
  const bool started = hash_ && EVP_DigestInit_ex(hash_.get(), algorithmOf(kind_), nullptr) == 1;
  CAIRN_ASSERT(started, "OpenSSL has MD5, SHA-1 and SHA-256");
}

void Digest::add(Bytes bytes) {
  if (hash_)
    EVP_DigestUpdate(hash_.get(), bytes.data(), bytes.size());
  else if (kind_ == Kind::kCrc32)
    crc_ = crc32_gzip_refl(static_cast<uint32_t>(crc_), bytes.data(), bytes.size());
  else if (kind_ == Kind::kCrc32c)
    crc_ = crc32cExtend(static_cast<uint32_t>(crc_), bytes);
  else
    crc_ = extendCrc64(crc_, bytes);
}

bool Digest::addByCrc(std::string_view crc, uint64_t length) {
  const CrcRing ring = kind_ == Kind::kCrc32    ? kRing32
                       : kind_ == Kind::kCrc32c ? kRing32c
                                                : kRing64;
  if (hash_ || crc.size() != ring.bits / 8) return false;
  uint64_t value = 0;
  for (const char byte : crc) value = value << 8 | static_cast<uint8_t>(byte);
  crc_ = ring.shifted(crc_, length) ^ value;
  return true;
}

std::string Digest::finish() {
  unsigned char out[EVP_MAX_MD_SIZE];
  unsigned size = kind_ == Kind::kCrc64Nvme ? 8 : 4;
  if (hash_)
    EVP_DigestFinal_ex(hash_.get(), out, &size);
  else
    for (unsigned i = 0; i < size; ++i) out[i] = static_cast<uint8_t>(crc_ >> 8 * (size - 1 - i));
  start();
  return {out, out + size};
}

static std::string hmacWith(const char* hash, std::string_view key, std::string_view bytes) {
  unsigned char out[EVP_MAX_MD_SIZE];
  size_t size = 0;
  const bool done = EVP_Q_mac(nullptr, "HMAC", nullptr, hash, nullptr, key.data(), key.size(),
                              reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
                              out, sizeof out, &size) != nullptr;
  CAIRN_ASSERT(done, "OpenSSL has HMAC");
  return {out, out + size};
}

std::string hmacSha1(std::string_view key, std::string_view bytes) {
  return hmacWith("SHA1", key, bytes);
}

std::string hmacSha256(std::string_view key, std::string_view bytes) {
  return hmacWith("SHA256", key, bytes);
}

}  // namespace cairn::s3
