// The webhook options that `cairn watch` and `cairn notify` share.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn::tools {

// Reads a private file of one line. `what` names that line in the error message.
Result<std::string> readSecretLine(const std::string& path, const std::string& what);

// Checks the options, and returns a gateway::jsonPoster(). Both files are optional.
Result<std::function<Result<void>(const std::string& json)>> openWebhook(
    const std::string& url, const std::string& tokenFile, const std::string& caFile);

}  // namespace cairn::tools
