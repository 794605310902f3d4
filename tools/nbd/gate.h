// Takes new connections through NBD_OPT_STARTTLS and the TLS handshake, in which the client proves
// its key or certificate. The gate does not know the export, so it can reveal nothing about it.
// Connections in the gate have a time limit, and do not count as clients of the server.
// One reactor thread. The references must outlive the gate, and the gate must outlive all calls of
// admit().
#pragma once

#include <memory>
#include <optional>

#include "common/base/env.h"
#include "common/net/lobby.h"
#include "tools/nbd/refusal_log.h"
#include "tools/tls/acceptor.h"

namespace cairn::nbd {

// A connection whose client has proved who it is.
struct Secured {
  std::unique_ptr<tls::ServerStream> stream;
  int socket = -1;        // below the stream
  bool noZeroes = false;  // the client's handshake flag, which it does not send again
};

class Gate {
 public:
  Gate(Env& env, tls::Acceptor acceptor)
      : env_(env), acceptor_(std::move(acceptor)), refusals_(env) {}

  // Returns nullopt if the client is refused, and logs the reason.
  Task<std::optional<Secured>> admit(std::unique_ptr<Stream> stream);
  // Ends the running calls of admit(). Later calls refuse their clients.
  void close();

 private:
  Task<Result<bool>> awaitStartTls(Stream& stream);

  Env& env_;
  tls::Acceptor acceptor_;
  Lobby lobby_;
  bool closed_ = false;
  RefusalLog refusals_;
};

}  // namespace cairn::nbd
