// What a report holds, and where each part comes from.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/report/parts.h"

namespace cairn::tools::bugreport {

// The parts that every report has: this machine, and the output of `cairn` for the cluster.
std::vector<Part> fixedParts(const Target& target);

// The other parts must be looked for on disks, which can hang. So the search, the *survey*, has a
// part for each place. Its text lists the settings, logs, mounts and metrics found there so far.
std::vector<Part> survey(const Target& target);
std::vector<Part> surveyedParts(const std::string& surveyText);

}  // namespace cairn::tools::bugreport
