// TLS 1.3 over another Stream. The two ends authenticate each other with a shared secret (a
// pre-shared key), not with certificates. Each connection also has a fresh Diffie-Hellman exchange.
// If one end lacks the secret, the handshake fails at both ends. The rules of Stream (network.h)
// apply, including its rules for threads. Call handshake() first.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/net/network.h"
#include "common/net/tls_handshake.h"

namespace cairn {

// The first byte of every TLS connection. No Cairn frame begins with it.
inline constexpr uint8_t kTlsFirstByte = 0x16;

class TlsStream final : public Stream {
 public:
  using Role = TlsRole;
  // The sender changes its encryption key after it has sent this many bytes. AES-GCM allows 2^24.5
  // records per key (RFC 8446, 5.5).
  static constexpr uint64_t kBytesPerKey = 64 * kGiB;
  // `secrets`: a client passes one secret. A server may pass several; its client needs only one of
  // them.
  // `received`: bytes already read from `below`.
  TlsStream(std::unique_ptr<Stream> below, Role role, std::vector<TlsSecret> secrets,
            Bytes received = {}, uint64_t bytesPerKey = kBytesPerKey);

  // Must complete before anything is read or written. kPermission if the peer does not have the
  // secret.
  Task<Result<void>> handshake(TlsSecretFinder find = {});

  Task<Result<size_t>> read(std::span<const iovec> parts) override;
  Task<Result<void>> write(std::span<const iovec> parts) override;
  void shutdown() override { below_->shutdown(); }
  void abandon() override { below_->abandon(); }
  [[nodiscard]] bool peerGone() const override { return below_->peerGone(); }
  [[nodiscard]] std::string peer() const override { return below_->peer(); }
  [[nodiscard]] std::string local() const override { return below_->local(); }

 private:
  Task<Result<bool>> receive();
  Task<Result<void>> send();
  Result<size_t> decrypt(MutBytes into);
  Result<void> obey(TlsContent type, Bytes content);
  void encrypt(TlsContent type, std::span<const Bytes> content);
  void changeKey();
  [[nodiscard]] std::unexpected<Error> broken(std::string_view why) const;

  std::unique_ptr<Stream> below_;
  const Role role_;
  std::vector<TlsSecret> secrets_;  // handshake() consumes them

  std::optional<TlsRecords> opener_;
  std::vector<uint8_t> in_;
  MutBytes received_;  // the part of `in_` that is not yet decrypted
  Bytes decrypted_;    // the part of `in_` that is decrypted, but not yet returned by read()
  bool ended_ = false;
  std::optional<Error> failure_;  // once set, every read() fails with this error

  std::optional<TlsRecords> sealer_;
  std::vector<uint8_t> out_;
  size_t unsent_ = 0;  // number of bytes at the start of `out_` that are not yet sent
  const uint64_t bytesPerKey_;
  uint64_t sentWithKey_ = 0;
};

}  // namespace cairn
