// Text files that hold secret keys: the cluster's key, and disk keys. The file I/O is blocking.
#pragma once

#include <sys/stat.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/crypto/ciphers.h"

namespace cairn {

inline constexpr size_t kMaxKeyFileBytes = 4096;

struct KeyFile {
  std::string text;
  struct stat status{};
};
// Errors: kPermission if the file's mode gives write access to the group, or any access to others.
Result<KeyFile> readKeyFile(const std::string& path);
// Durable when it returns. Errors: kExists.
Result<void> createKeyFile(const std::string& path, std::string_view text);
// Replaces the text atomically and durably. The file keeps the owner and mode of `old`.
Result<void> replaceKeyFile(const std::string& path, const KeyFile& old, std::string_view text);

// The lines of `text` that are neither empty nor comments. Blanks around a line and a UTF-8 byte
// order mark are removed.
std::vector<std::string_view> keyLines(std::string_view text);

std::string keyDigits(Bytes bytes);  // hexadecimal, lower case
std::optional<Secret> secretOfDigits(std::string_view digits);
Secret randomSecret(const std::function<uint64_t()>& random);

}  // namespace cairn
