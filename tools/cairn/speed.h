// The commands that show how fast a mount is: `cairn trace` and `cairn bench` (cairn-speed(7)).
#pragma once

#include <optional>

#include "common/base/units.h"

namespace CLI {
class App;
}

namespace cairn::tools::speed {

void addTraceCommand(CLI::App& app, int& exitCode);
void addBenchCommand(CLI::App& app, int& exitCode);

// `value` must outlive `command`.
void addDurationOption(CLI::App& command, const char* flag, std::optional<Duration>& value,
                       const char* help);

}  // namespace cairn::tools::speed
