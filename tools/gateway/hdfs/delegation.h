// A *delegation token* carries a name and a password in a form that Hadoop's client can send.
// README.md has the format. Pure; any thread.
#pragma once

#include "tools/gateway/share/passwords.h"

namespace cairn::hdfs {

// The client uses the token only for the address `service`, and only if `tls` fits the scheme.
// Requires: each string has less than 64 KiB.
std::string makeToken(const share::Login& login, std::string_view service, bool tls);
// nullopt if the token cannot match any account.
std::optional<share::Login> parseToken(std::string text);

}  // namespace cairn::hdfs
