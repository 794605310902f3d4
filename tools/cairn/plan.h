// `cairn plan` and `--dry-run`: the outcome of a change or a failure, before it happens.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

void addPlanCommand(CLI::App& app, int& exitCode);

void addDryRunFlag(CLI::App& command, bool& to);

// Describes the changes, given the present map.
using FillPlan = std::function<Result<void>(const ClusterMap&, schema::Plan::Builder)>;

// Prints the outcome of the changes. Returns the exit code, which is 1 if there is a problem.
int showPlan(const Target& target, const FillPlan& fill, bool asJson = false);

// Call after a real change. Prints a warning if the pending moves do not fit. Ignores errors.
void warnIfMovesDoNotFit(const Target& target);

}  // namespace cairn::tools
