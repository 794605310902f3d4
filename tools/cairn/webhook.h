// The webhook options that `cairn watch` and `cairn notify` share.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn::tools {

// Returns the only line of a private file. `what` describes the expected contents for the error
// message, for example "the token".
Result<std::string> readSecretLine(const std::string& path, const std::string& what);

// Checks the options, and returns a gateway::jsonPoster(). Both files are optional.
Result<std::function<Result<void>(const std::string& json)>> openWebhook(
    const std::string& url, const std::string& tokenFile, const std::string& caFile);

}  // namespace cairn::tools
