// The command `cairn __complete`, which shells run for the Tab key (README.md).
#pragma once

#include "tools/cairn/completion/line.h"

namespace cairn::tools::completion {

// Returns the output for `words`, which come from wordsOf(). `app` has the commands.
std::string answer(const CLI::App& app, const std::vector<std::string>& words);

}  // namespace cairn::tools::completion
