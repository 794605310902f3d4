// The ciphers of encryption at rest, from OpenSSL. FORMAT.md says how they are used.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "common/base/buffer.h"

struct evp_cipher_ctx_st;

namespace cairn {

inline constexpr size_t kSecretBytes = 32;
using Secret = std::array<uint8_t, kSecretBytes>;

// HMAC-SHA256.
Secret hmac(const Secret& key, std::string_view text);

// AES key wrap (RFC 3394). Unwrapping fails if `key` is wrong or `wrapped` was changed.
using WrappedSecret = std::array<uint8_t, kSecretBytes + 8>;
WrappedSecret wrapSecret(const Secret& key, const Secret& secret);
std::optional<Secret> unwrapSecret(const Secret& key, const WrappedSecret& wrapped);

// AES-256-CTR, for a file in which each offset is written only once. Thread-safe.
class StreamCipher {
 public:
  explicit StreamCipher(const Secret& secret);
  // Encrypts or decrypts the bytes at `offset` of the file. `out` may be `in.data()`.
  void apply(uint64_t offset, std::string_view in, char* out) const;

 private:
  Secret key_;
};

using CipherContext = std::unique_ptr<evp_cipher_ctx_st, void (*)(evp_cipher_ctx_st*)>;

// AES-256-XTS, for a file whose blocks of 4 KiB are overwritten. One thread.
class BlockCipher {
 public:
  // If several files share a secret, pass a different `name` for each file.
  BlockCipher(const Secret& secret, std::string_view name);
  // encrypt() and decrypt() take whole blocks. `block` is the position of the data in the file,
  // counted in blocks.
  void encrypt(uint64_t block, Bytes in, uint8_t* out);
  // A block of zeros counts as never written, and is left unchanged.
  void decrypt(uint64_t block, MutBytes bytes);

 private:
  CipherContext encrypting_, decrypting_;
};

}  // namespace cairn
