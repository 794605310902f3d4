// The credentials of a TLS server, read from files. One reactor thread; reading the files blocks.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tools/tls/server_stream.h"

namespace cairn::tls {

// User -> the bytes of its pre-shared key.
using SharedKeys = std::map<std::string, std::string, std::less<>>;
inline constexpr size_t kMaxUserBytes = 128, kMaxKeyBytes = 256;

// Gives the key for the identity that a client names: 32 bytes for SHA-256, or 48 for SHA-384.
// Otherwise the error's message says why the client is refused.
using KeyFinder = std::function<Result<std::string>(std::string_view identity)>;

// Paths of PEM files.
struct CertificateFiles {
  std::string certificates, privateKey;
  // If given, each client must show a certificate that one of these authorities has issued.
  std::string clientAuthorities = {};
  // The revocation lists of those authorities. The file need not exist.
  std::string revoked = {};
};

class Acceptor {
 public:
  // Errors: kInvalid; the message names the file.
  static Result<Acceptor> withCertificate(CertificateFiles files);
  // Each client must have one of the keys that `read` finds in `file`. Errors: those of `read`.
  static Result<Acceptor> withSharedKeys(std::string file,
                                         Result<SharedKeys> (*read)(const std::string& file));
  // The same for keys that are derived from their identities. Clients need TLS 1.3.
  static Result<Acceptor> withKeyFinder(std::string file,
                                        Result<KeyFinder> (*read)(const std::string& file));

  // Reads the files again if one has changed, so that new credentials need no restart. If the files
  // are invalid, the previous credentials stay in use. The next call tries again.
  Result<void> refresh();
  [[nodiscard]] std::unique_ptr<ServerStream> accept(Reactor& reactor,
                                                     std::unique_ptr<Stream> below) const;

 private:
  using Context = std::shared_ptr<ssl_ctx_st>;
  static Result<Acceptor> make(std::vector<std::string> files,
                               std::function<Result<Context>()> load);

  std::vector<std::string> files_;
  std::function<Result<Context>()> load_;
  std::string stamps_;  // each file's inode, size and ctime, taken before `context_` was loaded
  Context context_;
};

}  // namespace cairn::tls
