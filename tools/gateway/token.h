// Every request must carry a secret token. The token keeps other users of the machine from
// accessing the gateway's views.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn::gateway {

// Reads the token. If the file does not exist, creates it with a new token, readable only by its
// owner. `setting` is the option that gave `path`, for error messages.
// Errors: kAccess if other users can read the file.
Result<std::string> loadToken(const std::string& path, std::string_view setting = "gateway.token");

// True if the header value `authorization` is "Bearer TOKEN". Compares in constant time.
bool admits(std::string_view authorization, std::string_view token);

}  // namespace cairn::gateway
