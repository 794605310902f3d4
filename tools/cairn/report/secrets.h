// A report reads no key file. But a user can paste a secret into a setting, and a daemon can repeat
// that setting in its log. So all text of a report passes this filter.
#pragma once

#include <string>
#include <string_view>

namespace cairn::tools::bugreport {

// Puts "[hidden]" in place of:
//   - 32 or more hexadecimal digits, which is how Cairn writes every key and token;
//   - the user and password of a URL, even if the URL has no scheme;
//   - the rest of a line after "_command = ", because a key command can hold credentials.
std::string withoutSecrets(std::string_view text);

}  // namespace cairn::tools::bugreport
