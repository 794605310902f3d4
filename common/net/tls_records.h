// Encrypts or decrypts the records of one direction of a TLS 1.3 connection after the handshake,
// with TLS_AES_128_GCM_SHA256 (RFC 8446, 5.2 and 7.2). The cipher and the key derivation are
// OpenSSL's. No I/O; one thread.
//
// OpenSSL's SSL_read() and SSL_write() each copy the data twice. That copying takes two thirds as
// long as the cipher itself. This class avoids the copying: it encrypts directly from the caller's
// memory, and decrypts directly into the caller's memory.
#pragma once

#include <array>
#include <optional>
#include <span>

#include "common/base/buffer.h"

struct evp_cipher_ctx_st;

namespace cairn {

enum class TlsContent : uint8_t { kAlert = 21, kHandshake = 22, kData = 23 };

class TlsRecords {
 public:
  using Secret = std::array<uint8_t, 32>;
  static constexpr size_t kHeaderBytes = 5, kTagBytes = 16, kMaxContent = 16384;
  // The bytes that a record adds to its content: the header, the content type and the tag.
  static constexpr size_t kOverhead = kHeaderBytes + 1 + kTagBytes;

  // `secret`: the first application traffic secret of this direction.
  explicit TlsRecords(const Secret& secret);
  ~TlsRecords();
  TlsRecords(const TlsRecords&) = delete;
  TlsRecords& operator=(const TlsRecords&) = delete;

  // Switches to the next key. Call this after seal() or open() of a KeyUpdate message.
  void nextKey();

  // Encrypts `parts` as one record, and writes the record to `to`. Returns the record's size.
  // Requires: `parts` total at most kMaxContent bytes, and `to` has room for kOverhead bytes more
  // than that total.
  size_t seal(TlsContent type, std::span<const Bytes> parts, uint8_t* to);

  // The size of the record that begins with `header`, or nullopt if the header is invalid.
  static std::optional<size_t> sizeOf(std::span<const uint8_t, kHeaderBytes> header);

  struct Opened {
    TlsContent type;
    size_t bytes;  // length of the decrypted content
  };
  // Decrypts one whole record. `to` needs room for the record's body: the bytes between the header
  // and the tag. `to` may point at that body, to decrypt in place. Returns nullopt if the record is
  // not authentic; `to` then holds only zeros.
  std::optional<Opened> open(Bytes record, uint8_t* to);

 private:
  void deriveKey();
  void begin(bool sealing, const uint8_t* header);

  Secret secret_;
  std::array<uint8_t, 12> iv_{};
  uint64_t sequence_ = 0;  // sequence number of the next record under the current key
  evp_cipher_ctx_st* cipher_;
};

}  // namespace cairn
