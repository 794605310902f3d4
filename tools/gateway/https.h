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
  // Reads the files again if one has changed, so that a renewed certificate needs no restart. If
  // they are invalid, the previous certificate stays in use. The next call tries again.
  Result<void> refresh();
  // Returns the server's end of a TLS connection over `below`. The first read does the handshake.
  // Unlike other streams, the result must not be read and written at the same time.
  [[nodiscard]] std::unique_ptr<Stream> accept(std::unique_ptr<Stream> below) const;

 private:
  std::string certificates_, privateKey_;
  std::string stamps_;  // of both files, from before `context_` was read from them
  std::shared_ptr<ssl_ctx_st> context_;
};

}  // namespace cairn::gateway
