// The command `cairn __complete`, which shells run for the Tab key (README.md).
#pragma once

#include "tools/cairn/completion/line.h"

namespace cairn::tools::completion {

// Returns the command's output. `app` has the commands.
std::string answer(const CLI::App& app, const Line& line);

}  // namespace cairn::tools::completion
