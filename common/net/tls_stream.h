// TLS 1.3 over another Stream, opened with a secret that both ends have (a pre-shared key, with a
// fresh Diffie-Hellman exchange for each connection). There are no certificates. Without the secret
// the handshake fails at both ends. The rules of Stream apply, including those for threads. Call
// handshake() first.
#pragma once

#include <array>
#include <memory>
#include <span>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/net/network.h"

namespace cairn {

struct TlsSecret {
  std::array<uint8_t, 32> name{};  // sent in the clear: it tells the server which secret is meant
  std::array<uint8_t, 32> key{};
};

// The first byte of every TLS connection. No Cairn frame begins with it.
inline constexpr uint8_t kTlsFirstByte = 0x16;

class TlsStream final : public Stream {
 public:
  enum class Role : uint8_t { kClient, kServer };
  // AES-GCM allows 2^24.5 records for a key (RFC 8446, 5.5), and OpenSSL does not count them.
  static constexpr uint64_t kBytesPerKey = 64 * kGiB;
  // A client has one secret; a server accepts any of `secrets`. `received`: bytes already read from
  // `below`.
  TlsStream(std::unique_ptr<Stream> below, Role role, std::vector<TlsSecret> secrets,
            Bytes received = {}, uint64_t bytesPerKey = kBytesPerKey);
  ~TlsStream() override;

  // Must complete before anything is read or written. kPermission if the peer does not have the
  // secret.
  Task<Result<void>> handshake();

  Task<Result<size_t>> read(std::span<const iovec> parts) override;
  Task<Result<void>> write(std::span<const iovec> parts) override;
  void shutdown() override { below_->shutdown(); }
  [[nodiscard]] std::string peer() const override { return below_->peer(); }
  [[nodiscard]] std::string local() const override { return below_->local(); }

 private:
  struct Session;  // OpenSSL's side
  Task<Result<bool>> receive();
  Task<Result<void>> send();
  Result<void> encrypt(Bytes bytes);

  std::unique_ptr<Stream> below_;
  std::unique_ptr<Session> session_;
  const uint64_t bytesPerKey_;
};

}  // namespace cairn
