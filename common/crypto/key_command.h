// Gets disk keys from another program, such as the client of a key service.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn {

// Runs `command` with /bin/sh, and returns its standard output. Blocks for at most `limit`.
// Errors: kUnavailable if the command fails or exceeds `limit`; kInvalid if it prints too much.
Result<std::string> runKeyCommand(const std::string& command, Duration limit);

}  // namespace cairn
