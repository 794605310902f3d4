// The text of NVMe's keys, and the files that hold them. Secrets of DH-HMAC-CHAP and keys of TLS
// differ only in their prefix. Calls that name a file block.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"

namespace cairn::nbd::nvme {

struct KeyFormat {
  std::string_view prefix;
  std::string_view noun, maker, option;  // for messages
  uint8_t newHash;                       // of the key that ensureKeyFile() makes
};
inline constexpr KeyFormat kChapSecrets{"DHHC-1:", "secret", "nvme gen-dhchap-key", "--secrets", 0};
inline constexpr KeyFormat kTlsKeys{"NVMeTLSkey-1:", "key", "nvme gen-tls-key", "--tls-psk", 1};

// Its text is the prefix, then HASH:BASE64:
struct Secret {
  uint8_t hash = 0;  // if not 0, the key is transformed with this hash before use
  std::string key;
};

// The size of the hash with this number: 1 is SHA-256, 2 SHA-384 and 3 SHA-512. 0 for others.
size_t hashBytes(uint8_t hash);
// Requires: hashBytes(hash) != 0.
std::string hmacOf(uint8_t hash, std::string_view key, std::string_view text);

// A line that has more than a comment. Its first word is a key.
struct KeyLine {
  size_t number = 0;
  Secret first;
  std::vector<std::string> rest;

  // kInvalid, with the message "line N " and `fault`.
  [[nodiscard]] std::unexpected<Error> invalid(const std::string& fault) const;
  // Parses another word of this line. Errors: invalid(); the message shows no key.
  [[nodiscard]] Result<Secret> parse(const KeyFormat& format, std::string_view word) const;
};

// Errors: kInvalid if a line does not begin with a key, or the text has no key or more than 256.
Result<std::vector<KeyLine>> parseKeyLines(const KeyFormat& format, std::string_view text);
// Errors: kAccess if other users can read the file. All messages name the file.
Result<std::string> readKeyFile(const KeyFormat& format, const std::string& file);
// Creates `file` with one random key, unless it exists. Returns true if it has created the file.
Result<bool> ensureKeyFile(const KeyFormat& format, const std::string& file);

}  // namespace cairn::nbd::nvme
