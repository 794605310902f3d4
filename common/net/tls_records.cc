#include "common/net/tls_records.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <string>

#include "common/base/assert.h"

namespace cairn {

namespace {

constexpr uint8_t kLegacyVersion = 3;  // both bytes

// HKDF-Expand-Label without a context (RFC 8446, 7.1). Up to 32 bytes it is a single HMAC.
void expandLabel(const TlsRecords::Secret& secret, std::string_view label, MutBytes to) {
  const std::string name = "tls13 " + std::string(label);
  std::string info = {0, static_cast<char>(to.size()), static_cast<char>(name.size())};
  info += name + std::string{0, 1};  // the size of the context; the number of the block
  TlsRecords::Secret block;
  const uint8_t* done =
      HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
           reinterpret_cast<const uint8_t*>(info.data()), info.size(), block.data(), nullptr);
  CAIRN_ASSERT(done != nullptr && to.size() <= block.size(), "OpenSSL has HMAC-SHA256");
  std::copy_n(block.begin(), to.size(), to.begin());
  OPENSSL_cleanse(block.data(), block.size());
}

// With `to` null, the bytes are only authenticated.
void throughCipher(EVP_CIPHER_CTX* cipher, Bytes from, uint8_t* to) {
  int n = 0;
  const int done = EVP_CipherUpdate(cipher, to, &n, from.data(), static_cast<int>(from.size()));
  CAIRN_ASSERT(done == 1, "AES-GCM takes any bytes");
}

}  // namespace

TlsRecords::TlsRecords(const Secret& secret) : secret_(secret), cipher_(EVP_CIPHER_CTX_new()) {
  CAIRN_ASSERT(cipher_ != nullptr, "OpenSSL has memory");
  deriveKey();
}

TlsRecords::~TlsRecords() {
  EVP_CIPHER_CTX_free(cipher_);
  OPENSSL_cleanse(secret_.data(), secret_.size());
}

void TlsRecords::deriveKey() {
  std::array<uint8_t, 16> key;
  expandLabel(secret_, "key", key);
  expandLabel(secret_, "iv", iv_);
  sequence_ = 0;
  const int done = EVP_CipherInit_ex(cipher_, EVP_aes_128_gcm(), nullptr, key.data(), nullptr, 1);
  CAIRN_ASSERT(done == 1, "OpenSSL has AES-GCM");
  OPENSSL_cleanse(key.data(), key.size());
}

void TlsRecords::nextKey() {
  expandLabel(secret_, "traffic upd", secret_);
  deriveKey();
}

// The nonce is the IV combined with the record's number, so no nonce is used twice (RFC 8446, 5.3).
void TlsRecords::begin(bool sealing, const uint8_t* header) {
  auto nonce = iv_;
  for (size_t i = 0; i < sizeof sequence_; ++i)
    nonce[nonce.size() - 1 - i] ^= static_cast<uint8_t>(sequence_ >> (8 * i));
  ++sequence_;
  const int done =
      EVP_CipherInit_ex(cipher_, nullptr, nullptr, nullptr, nonce.data(), sealing ? 1 : 0);
  CAIRN_ASSERT(done == 1, "AES-GCM takes any nonce");
  throughCipher(cipher_, {header, kHeaderBytes}, nullptr);
}

size_t TlsRecords::seal(TlsContent type, std::span<const Bytes> parts, uint8_t* to) {
  size_t size = kOverhead;
  for (Bytes part : parts) size += part.size();
  CAIRN_ASSERT(size <= kMaxContent + kOverhead, "the content fits into a record");
  const size_t body = size - kHeaderBytes;
  to[0] = static_cast<uint8_t>(TlsContent::kData);  // the real type is encrypted
  to[1] = to[2] = kLegacyVersion;
  to[3] = static_cast<uint8_t>(body >> 8);
  to[4] = static_cast<uint8_t>(body);
  begin(true, to);
  to += kHeaderBytes;
  for (Bytes part : parts) {
    throughCipher(cipher_, part, to);
    to += part.size();
  }
  const auto last = static_cast<uint8_t>(type);
  throughCipher(cipher_, {&last, 1}, to++);
  int n = 0;
  const bool done = EVP_CipherFinal_ex(cipher_, to, &n) == 1 &&
                    EVP_CIPHER_CTX_ctrl(cipher_, EVP_CTRL_AEAD_GET_TAG, kTagBytes, to) == 1;
  CAIRN_ASSERT(done, "AES-GCM gives its tag");
  return size;
}

std::optional<size_t> TlsRecords::sizeOf(std::span<const uint8_t, kHeaderBytes> header) {
  const size_t size = kHeaderBytes + (size_t{header[3]} << 8 | header[4]);
  if (header[0] != static_cast<uint8_t>(TlsContent::kData) || size < kOverhead ||
      size > kMaxContent + kOverhead)
    return std::nullopt;
  return size;
}

std::optional<TlsRecords::Opened> TlsRecords::open(Bytes record, uint8_t* to) {
  CAIRN_ASSERT(record.size() >= kOverhead, "sizeOf() has accepted the record");
  const Bytes body = record.subspan(kHeaderBytes, record.size() - kHeaderBytes - kTagBytes);
  std::array<uint8_t, kTagBytes> tag;
  std::ranges::copy(record.last(kTagBytes), tag.begin());
  begin(false, record.data());
  throughCipher(cipher_, body, to);
  int n = 0;
  if (EVP_CIPHER_CTX_ctrl(cipher_, EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) != 1 ||
      EVP_CipherFinal_ex(cipher_, to + body.size(), &n) != 1) {
    OPENSSL_cleanse(to, body.size());
    return std::nullopt;
  }
  // The content is followed by its type, and by zeros if the sender pads.
  for (size_t end = body.size(); end-- > 0;)
    if (to[end] != 0) return Opened{static_cast<TlsContent>(to[end]), end};
  return std::nullopt;
}

}  // namespace cairn
