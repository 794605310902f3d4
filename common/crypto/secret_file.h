// Local files that hold a server's secrets, such as S3 keys. Only their owner may read them.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn {

// Creates the file with `content`, unless the file exists. `setting` is the name of the option that
// gave `path`, for error messages.
Result<void> ensureSecretFile(const std::string& path, std::string_view setting,
                              const std::string& content);
// Errors: kAccess if other users can read the file; kInvalid if it has more than 1 MiB.
Result<std::string> readSecretFile(const std::string& path);

// Returns unpredictable hexadecimal digits.
std::string randomHex(size_t digits);

}  // namespace cairn
