// The rules by which an NVMe export admits hosts: their addresses and their secrets. Calls that
// name a file block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/cluster/client_keys.h"

namespace cairn::nbd::nvme {

// A secret of DH-HMAC-CHAP, as `nvme gen-dhchap-key` prints it: DHHC-1:HASH:BASE64:
struct Secret {
  uint8_t hash = 0;  // if not 0, the key is transformed with this hash before use
  std::string key;
};

// One line of a file of secrets.
struct Credential {
  Secret host;
  std::optional<Secret> controller;  // for a host that wants the target to prove itself too
};

// Errors: kInvalid; the message begins with the line's number, and shows no secret.
Result<std::vector<Credential>> parseSecrets(std::string_view text);
// Errors: those of parseSecrets(); kInvalid if the file has no secret; kAccess if other users can
// read it.
Result<std::vector<Credential>> readSecrets(const std::string& file);
// Creates `file` with one random secret, unless it exists. Returns true if it has created the file.
Result<bool> ensureSecrets(const std::string& file);

struct Access {
  // `networks` is a list with commas. Either argument may be empty. Checks the file too.
  static Result<Access> make(const std::string& secretsFile, std::string_view networks);
  [[nodiscard]] bool open() const { return secretsFile.empty() && from.networks.empty(); }

  std::string secretsFile;
  KeyTerms from;  // only its networks count
};

}  // namespace cairn::nbd::nvme
