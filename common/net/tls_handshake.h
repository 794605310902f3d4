// The TLS 1.3 handshake with a pre-shared key and a fresh Diffie-Hellman exchange, done by OpenSSL.
// It does no I/O: the caller passes the bytes in both directions. One thread.
#pragma once

#include <array>
#include <memory>
#include <vector>

#include "common/net/tls_records.h"

namespace cairn {

struct TlsSecret {
  std::array<uint8_t, 32> name{};  // sent in the clear: it tells the server which secret is meant
  std::array<uint8_t, 32> key{};
};

enum class TlsRole : uint8_t { kClient, kServer };

class TlsHandshake {
 public:
  // A client has one secret; a server accepts any of `secrets`.
  TlsHandshake(TlsRole role, std::vector<TlsSecret> secrets);
  ~TlsHandshake();

  enum class State : uint8_t { kNeedsMore, kDone, kFailed };
  // Consumes the handshake's bytes from the front of `received`; later bytes stay there. Appends
  // the bytes for the peer to `toSend`. On failure, appends a TLS alert.
  State advance(Bytes& received, std::vector<uint8_t>& toSend);

  // The application traffic secret for the records that `sender` sends. Requires: kDone.
  [[nodiscard]] const TlsRecords::Secret& secretOf(TlsRole sender) const;

 private:
  struct Session;  // holds OpenSSL's state
  std::unique_ptr<Session> session_;
};

}  // namespace cairn
