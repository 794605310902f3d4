// TLS with a certificate, for HTTP clients. (Cairn's own programs use a shared key instead: see
// common/net/tls_stream.h.) One reactor thread.
#pragma once

#include <memory>
#include <string>

#include "common/net/network.h"

struct ssl_ctx_st;

namespace cairn::gateway {

class Https {
 public:
  // Both arguments are paths of PEM files. Errors: kInvalid; the message names the file.
  static Result<Https> load(const std::string& certificates, const std::string& privateKey);
  // Returns the server's end of a TLS connection over `below`. The first read does the handshake.
  // Unlike other streams, the result must not be read and written at the same time.
  [[nodiscard]] std::unique_ptr<Stream> accept(std::unique_ptr<Stream> below) const;

 private:
  std::shared_ptr<ssl_ctx_st> context_;
};

}  // namespace cairn::gateway
