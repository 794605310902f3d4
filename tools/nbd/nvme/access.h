// The rules by which an NVMe export admits hosts: their addresses, their keys for TLS and their
// secrets. Calls that name a file block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/cluster/client_keys.h"
#include "tools/nbd/nvme/key_file.h"
#include "tools/tls/acceptor.h"

namespace cairn::nbd::nvme {

// One line of a file of secrets for DH-HMAC-CHAP.
struct Credential {
  Secret host;
  std::optional<Secret> controller;  // for a host that wants the target to prove itself too
};

// Errors: kInvalid; the message begins with the line's number, and shows no secret.
Result<std::vector<Credential>> parseSecrets(std::string_view text);
// Errors: those of parseSecrets() and readKeyFile().
Result<std::vector<Credential>> readSecrets(const std::string& file);

struct Access {
  // `networks` is a list with commas. Each argument may be empty. Checks the files too.
  static Result<Access> make(const std::string& tlsKeysFile, const std::string& secretsFile,
                             std::string_view networks);
  [[nodiscard]] bool open() const { return !tls && secretsFile.empty() && from.networks.empty(); }

  std::optional<tls::Acceptor> tls;
  std::string secretsFile;
  KeyTerms from;  // only its networks count
};

}  // namespace cairn::nbd::nvme
