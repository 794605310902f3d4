// The TLS 1.3 handshake with a pre-shared key and a fresh Diffie-Hellman exchange, done by OpenSSL.
// This class does no I/O: the caller receives and sends the bytes (see advance()). One thread.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/net/tls_records.h"

namespace cairn {

struct TlsSecret {
  using Name = std::array<uint8_t, 32>;
  Name name{};  // sent unencrypted; tells the server which secret is meant
  std::array<uint8_t, 32> key{};
};

// A server calls this function if the client names a secret that is not in the server's list. Once
// the function has returned a secret, the handshake does not call it again, and can succeed only
// with that secret.
using TlsSecretFinder = std::function<std::optional<TlsSecret>(const TlsSecret::Name&)>;

enum class TlsRole : uint8_t { kClient, kServer };

class TlsHandshake {
 public:
  // A client has one secret; a server accepts any of `secrets`.
  TlsHandshake(TlsRole role, std::vector<TlsSecret> secrets, TlsSecretFinder find = {});
  ~TlsHandshake();

  enum class State : uint8_t { kNeedsMore, kDone, kFailed };
  // Consumes the handshake's bytes from the front of `received`. Bytes that follow the handshake
  // stay in `received`. Appends the bytes for the peer to `toSend`; on failure, they include a TLS
  // alert.
  State advance(Bytes& received, std::vector<uint8_t>& toSend);

  // Returns the application traffic secret for the records that `sender` sends.
  // Requires: advance() has returned kDone.
  [[nodiscard]] const TlsRecords::Secret& secretOf(TlsRole sender) const;

 private:
  struct Session;  // holds OpenSSL's state
  std::unique_ptr<Session> session_;
};

}  // namespace cairn
