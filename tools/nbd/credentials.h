// The files with which cairn-nbd and its clients prove who they are, in the formats of QEMU and
// libnbd. All calls block.
#pragma once

#include <optional>
#include <string>

#include "tools/tls/acceptor.h"

namespace cairn::nbd {

// Parses lines of the form USER:HEX. Errors: kInvalid; the message begins with the line's number,
// and shows no key.
Result<tls::SharedKeys> parseKeys(std::string_view text);
// Errors: those of parseKeys(); kAccess if other users can read the file.
Result<tls::SharedKeys> readKeys(const std::string& file);
// Creates `file` with one random key, unless it exists. Returns true if it has created the file.
Result<bool> ensureKeys(const std::string& file);

// The user name that QEMU sends by default.
inline constexpr std::string_view kDefaultUser = "qemu";

// Loads a file of keys, or a directory of certificates. Returns nullopt if both paths are empty.
Result<std::optional<tls::Acceptor>> loadCredentials(const std::string& keyFile,
                                                     const std::string& certificateDirectory);

}  // namespace cairn::nbd
